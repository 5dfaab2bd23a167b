//go:build system

package test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/test/rig"
)

// trailSurvives kills the node that creates users. Some of the interrupted calls have created their user without an
// answer. Each existing user must have exactly one event, and some events must say that the answer is unknown.
func trailSurvives(t *testing.T, c *rig.Cluster) {
	id, own := tenant(t, c.Nodes[0], "traced")
	lost := 0
	for round := range 3 {
		node := c.Nodes[round%3]
		var made atomic.Int32
		var workers sync.WaitGroup
		for w := range 16 {
			workers.Go(func() {
				client := iamClient(node, own)
				for i := 0; ; i++ {
					_, err := client.CreateUser(t.Context(), &iam.CreateUserInput{UserName: aws.String(fmt.Sprintf("u-%d-%d-%d", round, w, i))})
					if err != nil {
						return // the node is dead
					}
					made.Add(1)
				}
			})
		}
		waitFor(t, "users", func() error {
			if n := made.Load(); n < 50 {
				return fmt.Errorf("%d", n)
			}
			return nil
		})
		must(t, node.Kill())
		workers.Wait()
		must(t, c.StartAll(soon(t)))
		waitFor(t, "an event of each user", func() error {
			n, err := tracedUsers(soon(t), c.Nodes[(round+1)%3], own)
			lost = n
			return err
		})
	}
	t.Logf("%d users of account %s were made by calls whose answer is lost", lost, id)
	if lost == 0 {
		t.Error("no node was killed between a change and its event: this test has shown nothing")
	}
	must(t, second(hive(t, "account", "delete", "traced", "--force", "--yes", "--hive-dir", c.Nodes[0].Dir)))
}

// tracedUsers compares the users of an account with its trail, and counts the events whose answer is unknown.
func tracedUsers(ctx context.Context, n *rig.Node, k key) (lost int, err error) {
	events := map[string]int{}
	trail := cloudtrail.New(cloudtrail.Options{
		Region: rig.Region, BaseEndpoint: aws.String(n.Endpoint()), Credentials: credentials.NewStaticCredentialsProvider(k.id, k.secret, ""),
	})
	pages := cloudtrail.NewLookupEventsPaginator(trail, &cloudtrail.LookupEventsInput{
		LookupAttributes: []types.LookupAttribute{{AttributeKey: types.LookupAttributeKeyEventName, AttributeValue: aws.String("CreateUser")}},
	})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return 0, err
		}
		for _, e := range page.Events {
			if text := *e.CloudTrailEvent; !strings.Contains(text, `"errorCode"`) {
				events[*e.Resources[0].ResourceName]++
				if strings.Contains(text, `"answer":"unknown"`) {
					lost++
				}
			}
		}
	}
	users := iam.NewListUsersPaginator(iamClient(n, k), &iam.ListUsersInput{})
	for users.HasMorePages() {
		page, err := users.NextPage(ctx)
		if err != nil {
			return 0, err
		}
		for _, u := range page.Users {
			if events[*u.UserName] != 1 {
				return 0, fmt.Errorf("%s has %d events", *u.UserName, events[*u.UserName])
			}
		}
	}
	return lost, nil
}
