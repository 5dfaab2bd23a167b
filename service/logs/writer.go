package logs

import (
	"context"
	"errors"

	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/service"
)

// Writer writes another service's messages with the permissions of a role.
type Writer struct{ service.Client }

// Write stores messages that have one time, in Unix ms. It creates their stream and group if these are missing.
func (w Writer) Write(ctx context.Context, c *principal.Caller, group, stream string, at int64, messages []string) error {
	for len(messages) > 0 {
		in := &sdk.PutLogEventsInput{LogGroupName: &group, LogStreamName: &stream}
		for size := 0; len(messages) > 0 && len(in.LogEvents) < maxEvents; messages = messages[1:] {
			if size += len(messages[0]) + eventOverhead; size > maxBatchSize && len(in.LogEvents) > 0 {
				break
			}
			in.LogEvents = append(in.LogEvents, types.InputLogEvent{Timestamp: &at, Message: &messages[0]})
		}
		if err := w.put(ctx, c, in); err != nil {
			return err
		}
	}
	return nil
}

func (w Writer) put(ctx context.Context, c *principal.Caller, in *sdk.PutLogEventsInput) error {
	_, err := w.Call(ctx, c, "PutLogEvents", in)
	if errors.Is(err, errNoGroup) {
		if err = w.create(ctx, c, "CreateLogGroup", &sdk.CreateLogGroupInput{LogGroupName: in.LogGroupName}); err != nil {
			return err
		}
	} else if !errors.Is(err, errNoStream) {
		return err
	}
	err = w.create(ctx, c, "CreateLogStream", &sdk.CreateLogStreamInput{LogGroupName: in.LogGroupName, LogStreamName: in.LogStreamName})
	if err == nil {
		_, err = w.Call(ctx, c, "PutLogEvents", in)
	}
	return err
}

// create also succeeds if another node was faster.
func (w Writer) create(ctx context.Context, c *principal.Caller, operation string, in any) error {
	_, err := w.Call(ctx, c, operation, in)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && refusal.Code == "ResourceAlreadyExistsException" {
		return nil
	}
	return err
}
