package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
)

var logGroup = aws.String("ordeal")

// createLogEvent writes an event to a stream of its own.
func createLogEvent(ctx context.Context, cfg aws.Config, number int) error {
	client, stream := logs.NewFromConfig(cfg), aws.String(strconv.Itoa(number))
	_, err := client.CreateLogGroup(ctx, &logs.CreateLogGroupInput{LogGroupName: logGroup})
	if err == nil || codeOf(err) == "ResourceAlreadyExistsException" {
		_, err = client.CreateLogStream(ctx, &logs.CreateLogStreamInput{LogGroupName: logGroup, LogStreamName: stream})
	}
	if err != nil && codeOf(err) != "ResourceAlreadyExistsException" {
		return err
	}
	out, err := client.PutLogEvents(ctx, &logs.PutLogEventsInput{
		LogGroupName: logGroup, LogStreamName: stream,
		LogEvents: []types.InputLogEvent{{Timestamp: aws.Int64(time.Now().UnixMilli()), Message: aws.String(messageBody(number))}},
	})
	if err == nil && out.RejectedLogEventsInfo != nil {
		return fmt.Errorf("log event %d is rejected by a wrong clock", number)
	}
	return err
}

func checkLogEvent(ctx context.Context, cfg aws.Config, number int) error {
	out, err := logs.NewFromConfig(cfg).GetLogEvents(ctx, &logs.GetLogEventsInput{
		LogGroupName: logGroup, LogStreamName: aws.String(strconv.Itoa(number)),
	})
	if err != nil {
		return fmt.Errorf("log event %d: %w", number, err)
	}
	if len(out.Events) == 0 || *out.Events[0].Message != messageBody(number) {
		return fmt.Errorf("log event %d is missing or has a wrong message", number)
	}
	return nil
}
