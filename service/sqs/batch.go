package sqs

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/awsd/operation"
	"hive/awsd/protocol"
)

// maxBatch limits the entries of a batch and the messages of a receive.
const maxBatch = 10

// checkBatch checks the IDs of a batch's entries, and returns them.
func checkBatch[Entry any](action string, entries []Entry, id func(Entry) string) ([]string, error) {
	switch {
	case len(entries) == 0:
		return nil, bad("AWS.SimpleQueueService.EmptyBatchRequest",
			"There should be at least one %sRequestEntry in the request.", action)
	case len(entries) > maxBatch:
		return nil, bad("AWS.SimpleQueueService.TooManyEntriesInBatchRequest",
			"Maximum number of entries per request are 10. You have sent %d.", len(entries))
	}
	ids := operation.Each(entries, id)
	for i, id := range ids {
		if !shortName.MatchString(id) {
			return nil, bad("AWS.SimpleQueueService.InvalidBatchEntryId",
				"A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.")
		}
		if slices.Contains(ids[:i], id) {
			return nil, bad("AWS.SimpleQueueService.BatchEntryIdsNotDistinct", "Id %s repeated.", id)
		}
	}
	return ids, nil
}

// outcomes has the refusal of each entry of a request, or nil. An operation on one message is a batch of one.
type outcomes []*protocol.Error

// only returns the error of a batch of one.
func (o outcomes) only(err error) error {
	if err == nil && o[0] != nil {
		return o[0]
	}
	return err
}

// split divides the entries into the two lists of a response.
func split[Result any](o outcomes, ids []string, result func(int) Result) (ok []Result, failed []types.BatchResultErrorEntry) {
	for i, refusal := range o {
		if refusal == nil {
			ok = append(ok, result(i))
			continue
		}
		failed = append(failed, types.BatchResultErrorEntry{
			Id: &ids[i], Code: &refusal.Code, Message: &refusal.Message, SenderFault: true,
		})
	}
	return ok, failed
}
