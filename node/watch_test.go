package node_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/node/testcluster"
)

// TestMetricsSurviveTheLossOfANode sends data points to each of three nodes, and reads their sum while each node is away in turn.
func TestMetricsSurviveTheLossOfANode(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.AwaitVoters(t)
	ctx, now := t.Context(), time.Now()
	clients := make([]*cloudwatch.Client, len(c.Nodes))
	for i, n := range c.Nodes {
		clients[i] = cloudwatch.New(cloudwatch.Options{Region: testcluster.Region, BaseEndpoint: aws.String("http://" + n.IP + ":9999"), Credentials: rootCredentials(t, c)})
	}
	for i, client := range clients {
		_, err := client.PutMetricData(ctx, &cloudwatch.PutMetricDataInput{Namespace: aws.String("Shop"), MetricData: []types.MetricDatum{
			{MetricName: aws.String("Orders"), Value: aws.Float64(float64(i + 1)), Timestamp: &now},
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	for away, n := range c.Nodes {
		n.Stop()
		testcluster.Eventually(t, "the others sum up all points", func() error {
			out, err := clients[(away+1)%len(clients)].GetMetricData(ctx, &cloudwatch.GetMetricDataInput{
				StartTime: aws.Time(now.Add(-time.Minute)), EndTime: aws.Time(now.Add(time.Minute)),
				MetricDataQueries: []types.MetricDataQuery{{Id: aws.String("a"), MetricStat: &types.MetricStat{
					Metric: &types.Metric{Namespace: aws.String("Shop"), MetricName: aws.String("Orders")}, Period: aws.Int32(60), Stat: aws.String("Sum"),
				}}},
			})
			if err != nil {
				return err
			}
			if r := out.MetricDataResults[0]; fmt.Sprintf("%v %s", r.Values, r.StatusCode) != "[6] Complete" {
				return errors.New(fmt.Sprint(r.Values, r.StatusCode))
			}
			return nil
		})
		n.Start()
		n.WaitServing()
	}
}
