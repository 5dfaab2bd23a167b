package sqs

import (
	"context"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

const (
	maxMoveRate = 500
	keptMoves   = 10
)

func notFound(format string, args ...any) error {
	return protocol.Errorf(http.StatusNotFound, "ResourceNotFoundException", format, args...)
}

func (s *Service) byARN(v *fsm.View, c *principal.Caller, parameter, arn string) (sqsfsm.Queue, error) {
	x, ok := sqsfsm.QueueByARN(v, s.cfg.Region, fsm.AccountID(c.Account), arn)
	if !ok {
		return x, notFound("The resource that you specified for the %s parameter doesn't exist.", parameter)
	}
	return x, nil
}

// moveEnds returns the source of a task and the queues that its messages can go to.
func (s *Service) moveEnds(
	ctx context.Context, c *principal.Caller, in *sdk.StartMessageMoveTaskInput,
) (source sqsfsm.Queue, destinations []sqsfsm.Queue, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		if source, err = s.byARN(v, c, "SourceArn", *in.SourceArn); err != nil {
			return err
		}
		if destinations = sqsfsm.DeadLetterSources(v, &source); len(destinations) == 0 {
			return invalid("Source queue must be configured as a Dead Letter Queue.")
		}
		if aws.ToString(in.DestinationArn) == "" {
			return nil
		}
		to, err := s.byARN(v, c, "DestinationArn", *in.DestinationArn)
		if destinations = []sqsfsm.Queue{to}; err == nil && (to.ID == source.ID || to.FIFO() != source.FIFO()) {
			return invalidValue(*in.DestinationArn, "DestinationArn", "It must be another queue of the same type as the source.")
		}
		return err
	})
	return source, destinations, err
}

// permittedDestinations returns those of the queues to which the caller may send, or a denial if there is none.
func (s *Service) permittedDestinations(ctx context.Context, c *principal.Caller, all []sqsfsm.Queue) (ids []sqsfsm.QueueID, err error) {
	for i := range all {
		caller := *c // the authorizer writes to it
		if err = s.cfg.Authorize(ctx, &caller, "SendMessage", &sdk.SendMessageInput{QueueUrl: &all[i].Name}); err != nil {
			continue
		}
		if _, err = s.permitKey(ctx, c, &all[i], all[i].KeyName, "GenerateDataKey", "Decrypt"); err == nil {
			ids = append(ids, all[i].ID)
		}
	}
	if len(ids) == 0 {
		return nil, err
	}
	return ids, nil
}

// StartMessageMoveTask begins to move the messages of a dead-letter queue to their sources, or to another queue.
func (s *Service) StartMessageMoveTask(
	ctx context.Context, c *principal.Caller, in *sdk.StartMessageMoveTaskInput,
) (*sdk.StartMessageMoveTaskOutput, error) {
	task := sqsfsm.MoveTask{State: sqsfsm.MoveRunning, Started: s.now(), Rate: aws.ToInt32(in.MaxNumberOfMessagesPerSecond)}
	if in.MaxNumberOfMessagesPerSecond != nil && (task.Rate < 1 || task.Rate > maxMoveRate) {
		return nil, invalidValue(decimal(int64(task.Rate)), "MaxNumberOfMessagesPerSecond", "Must be between 1 and 500, if provided.")
	}
	source, destinations, err := s.moveEnds(ctx, c, in)
	if err != nil {
		return nil, err
	}
	if aws.ToString(in.DestinationArn) != "" {
		task.Destination = destinations[0].Name
	}
	if task.Permitted, err = s.permittedDestinations(ctx, c, destinations); err != nil {
		return nil, err
	}
	if task.ID, err = s.randomHex(32); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	stats, err := s.cfg.Messages.Stats(limited, source.ID)
	if task.Total = stats.Visible(); err != nil {
		return nil, translate(err)
	}
	out := &sdk.StartMessageMoveTaskOutput{TaskHandle: aws.String(sqsfsm.MoveTaskHandle(source.Name, task.ID))}
	return out, s.update(ctx, c, source.Name, func(_ *fsm.View, x *sqsfsm.Queue) error {
		if x.RunningMove() != nil {
			return bad("AWS.SimpleQueueService.UnsupportedOperation",
				"There is already a task running. Only one active task is allowed for a source queue arn at a given time.")
		}
		x.Moves = slices.Insert(x.Moves[:min(len(x.Moves), keptMoves-1)], 0, task)
		return nil
	})
}

// CancelMessageMoveTask ends a running task. Messages that have moved stay where they are.
func (s *Service) CancelMessageMoveTask(
	ctx context.Context, c *principal.Caller, in *sdk.CancelMessageMoveTaskInput,
) (*sdk.CancelMessageMoveTaskOutput, error) {
	name, id := sqsfsm.ParseMoveTaskHandle(*in.TaskHandle)
	out := &sdk.CancelMessageMoveTaskOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, _ := sqsfsm.Queues.Read(d, sqsfsm.QueueKey(fsm.AccountID(c.Account), name))
		task := x.RunningMove()
		if task == nil || task.ID != id {
			return notFound("Task does not exist, or is not running.")
		}
		task.State, task.Permitted, out.ApproximateNumberOfMessagesMoved = sqsfsm.MoveCancelled, nil, task.Moved
		sqsfsm.Queues.Save(d, x.Key(), x)
		return nil
	})
}

// ListMessageMoveTasks returns the latest tasks of a dead-letter queue.
func (s *Service) ListMessageMoveTasks(
	ctx context.Context, c *principal.Caller, in *sdk.ListMessageMoveTasksInput,
) (*sdk.ListMessageMoveTasksOutput, error) {
	most := 1
	if in.MaxResults != nil {
		most = int(*in.MaxResults)
	}
	if most < 1 || most > keptMoves {
		return nil, invalidValue(decimal(int64(most)), "MaxResults", "Must be between 1 and 10, if provided.")
	}
	out := &sdk.ListMessageMoveTasksOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.byARN(v, c, "SourceArn", *in.SourceArn)
		out.Results = operation.Each(x.Moves[:min(most, len(x.Moves))], func(task sqsfsm.MoveTask) types.ListMessageMoveTasksResultEntry {
			return s.taskOut(&x, &task)
		})
		return err
	})
}

func (s *Service) taskOut(x *sqsfsm.Queue, task *sqsfsm.MoveTask) types.ListMessageMoveTasksResultEntry {
	out := types.ListMessageMoveTasksResultEntry{
		Status: &task.State, SourceArn: aws.String(s.arn(x)), StartedTimestamp: task.Started,
		ApproximateNumberOfMessagesMoved: task.Moved, ApproximateNumberOfMessagesToMove: &task.Total,
		FailureReason: operation.Optional(task.Failure),
	}
	if task.State == sqsfsm.MoveRunning {
		out.TaskHandle = aws.String(sqsfsm.MoveTaskHandle(x.Name, task.ID))
	}
	if task.Destination != "" {
		out.DestinationArn = aws.String(sqsfsm.QueueARN(s.cfg.Region, x.Account, task.Destination))
	}
	if task.Rate != 0 {
		out.MaxNumberOfMessagesPerSecond = &task.Rate
	}
	return out
}
