// Package route53 implements Amazon Route 53's hosted zones, records and health checks. It answers no DNS query: the
// name servers read the same records (net/vpc, net/dns).
package route53

import (
	"context"
	"encoding/base32"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/awsd/api/route53api"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
)

// Service answers the operations of Route 53.
type Service struct {
	service.Env
	// PublishedBy returns the cluster's name if its public name server answers for a zone, or else "". It may be nil.
	PublishedBy func(*fsm.View, fsm.HostedZone) string
	// ClusterName returns the cluster's DNS name, or "". It may be nil.
	ClusterName func(*fsm.View) string
	Network     Network
	steps       *operation.Steps
}

// New returns a Service.
func New(cfg service.Env) *Service {
	return &Service{Env: cfg, steps: operation.NewSteps(cfg.Control, route53api.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: route53api.API(), Handlers: route53api.Bind(s),
		Tags: service.TagSources{"route53": s}, Controllers: s.Controllers(),
		Growth: onlyDeletes,
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrConflict, "", bad("PriorRequestNotComplete",
		"The request was rejected because Route 53 was still processing a prior request.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) error { return bad("InvalidInput", format, args...) }

// location is the prefix of the URLs of new resources.
const location = "https://route53.amazonaws.com/2013-04-01/"

// pageOf returns the caller's first records of a scan by account and id, and the id of the next one.
func pageOf[T any](scan iter.Seq2[string, T], c *principal.Caller, size int) (rows []T, next *string) {
	for key, x := range scan {
		id, own := strings.CutPrefix(key, fsm.Key(c.Account, ""))
		if !own {
			break
		}
		if len(rows) == size {
			return rows, &id
		}
		rows = append(rows, x)
	}
	return rows, nil
}

// idLength is the number of characters behind the first one of an id.
const idLength = 20

// newID returns a random id that begins with a letter.
func (s *Service) newID(letter string) (string, error) {
	raw := make([]byte, idLength)
	if _, err := io.ReadFull(s.Rand, raw); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	return letter + base32.StdEncoding.EncodeToString(raw)[:idLength], nil
}

// bare returns an id without the path that answers have before it.
func bare(id *string) string {
	text := aws.ToString(id)
	return text[strings.LastIndexByte(text, '/')+1:]
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

// zone reads a hosted zone of the caller's account.
func zone(d *fsm.Draft, c *principal.Caller, id *string) (fsm.HostedZone, error) {
	z, ok := fsm.HostedZones.Read(d, fsm.HostedZoneKey(account(c), fsm.HostedZoneID(bare(id))))
	if !ok {
		return z, noZone(id)
	}
	return z, nil
}

func noZone(id *string) error {
	return protocol.Errorf(http.StatusNotFound, "NoSuchHostedZone", "No hosted zone found with ID: %s", bare(id))
}

// keptChanges is how long GetChange knows a change.
const keptChanges = 24 * time.Hour

// change decides about an account's zones, and records the change for GetChange.
func (s *Service) change(ctx context.Context, c *principal.Caller, comment *string, choose func(*fsm.Draft) error) (*types.ChangeInfo, error) {
	var made fsm.ZoneChange
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		if err := choose(d); err != nil {
			return err
		}
		id, err := s.newID("C")
		if err != nil {
			return err
		}
		made = fsm.ZoneChange{ID: id, Time: s.Clock().UnixMilli(), Comment: aws.ToString(comment)}
		s.forget(d, account(c))
		fsm.ZoneChanges.Save(d, fsm.Key(c.Account, id), made)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return changeOut(made, types.ChangeStatusPending), nil
}

// forget removes a few old changes. Each new one calls it, so they do not pile up.
func (s *Service) forget(d *fsm.Draft, account fsm.AccountID) {
	const most = 5
	old, gone := s.Clock().Add(-keptChanges).UnixMilli(), 0
	for key, x := range fsm.ZoneChanges.Scan(d.View(), fsm.Key(string(account), "")) {
		if gone == most {
			return
		}
		if x.Time < old {
			fsm.ZoneChanges.Remove(d, key)
			gone++
		}
	}
}

func changeOut(x fsm.ZoneChange, status types.ChangeStatus) *types.ChangeInfo {
	out := &types.ChangeInfo{Id: aws.String("/change/" + x.ID), Status: status, SubmittedAt: aws.Time(time.UnixMilli(x.Time).UTC())}
	if x.Comment != "" {
		out.Comment = &x.Comment
	}
	return out
}

func onlyDeletes(_ string, in any) (bytes int, known bool) {
	batch, ok := in.(*sdk.ChangeResourceRecordSetsInput)
	return 0, ok && !slices.ContainsFunc(batch.ChangeBatch.Changes, func(c types.Change) bool {
		return c.Action != types.ChangeActionDelete
	})
}
