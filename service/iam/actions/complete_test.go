package actions_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/s3controlapi"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/node"
	"hive/service/iam/actions"
)

type model struct {
	api      *protocol.API
	handlers protocol.Handlers
}

// models returns the node's services by signing name.
func models() map[string]model {
	out := map[string]model{}
	for _, s := range node.Services() {
		out[s.API.Service.Name] = model{s.API, s.Handlers}
	}
	return out
}

func TestEveryOperationThatIsAnsweredHasARow(t *testing.T) {
	seen := 0
	for service, m := range models() {
		for op := range m.handlers {
			seen++
			if _, ok := actions.Lookup(service, op); !ok {
				t.Errorf("%s %s has a handler and no row", service, op)
			}
		}
	}
	if seen < 140 {
		t.Errorf("%d operations are bound", seen)
	}
}

func TestEveryOperationOfTheSmallModelsHasARow(t *testing.T) {
	for _, service := range []string{"iam", "sts", "s3", "ebs"} {
		ops, err := models()[service].api.Operations()
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range ops {
			if _, ok := actions.Lookup(service, op.Name); !ok {
				t.Errorf("%s %s has no row", service, op.Name)
			}
		}
	}
}

func TestEveryRowFitsItsOperationsInput(t *testing.T) {
	for service, m := range models() {
		var names []string
		for _, row := range actions.Rows(service) {
			names = append(names, row.Operation)
			op := m.api.Operation(row.Operation)
			if op == nil && service == "s3" {
				op = s3controlapi.API().Operation(strings.Replace(row.Operation, "AccountPublic", "Public", 1)) // see ControlRow
			}
			if op == nil {
				t.Errorf("%s has no operation %s", service, row.Operation)
				continue
			}
			if err := actions.Compile(service, row.Operation, op.InputType()); err != nil {
				t.Errorf("%s: %v", service, err)
			}
		}
		slices.Sort(names)
		if len(slices.Compact(names)) != len(actions.Rows(service)) {
			t.Errorf("%s: an operation has two rows", service)
		}
	}
}

func TestEveryAnsweredOperationOfS3NamesItsBucket(t *testing.T) {
	access := actions.New("us-test-1", noState).Access("s3")
	caller := &principal.Caller{Account: "123456789012", ARN: "arn:aws:iam::123456789012:user/x", UserName: "x"}
	m := models()["s3"]
	for name := range m.handlers {
		in := reflect.New(m.api.Operation(name).InputType())
		for field, value := range map[string]string{"Bucket": "bucket", "Key": "key", "CopySource": "from/there"} {
			if f := in.Elem().FieldByName(field); f.IsValid() {
				f.Set(reflect.ValueOf(&value))
			}
		}
		if del, ok := in.Interface().(*sdk.DeleteObjectsInput); ok {
			del.Delete = &types.Delete{Objects: []types.ObjectIdentifier{{Key: del.Bucket}}}
		}
		need := access(caller, name, in.Interface())
		last := need[len(need)-1]
		if last.Action == "iam:PassRole" { // also needed for the role of a replication
			last = need[0]
		}
		if name != "ListBuckets" && !strings.HasPrefix(last.Resource, "arn:aws:s3:::bucket") || !strings.HasPrefix(last.Action, "s3:") {
			t.Errorf("%s needs %v", name, need)
		}
	}
}

// TestAnUnreadableResourceIsLikeAMissingOne: the handler and the Authorizer read again, and say why they cannot.
func TestAnUnreadableResourceIsLikeAMissingOne(t *testing.T) {
	get := actions.New("us-test-1", noState).Of("iam", "GetUser")
	name := "bob"
	need := get(&principal.Caller{Account: "123456789012"}, &awsiam.GetUserInput{UserName: &name})
	if len(need) != 1 || need[0].Resource != "arn:aws:iam::123456789012:user/bob" {
		t.Errorf("%v", need)
	}
}

func noState(func(*fsm.View) error) error { return errors.New("no state") }

func TestMain(m *testing.M) {
	for _, d := range node.Definitions() {
		if d.Permissions != nil {
			actions.ServiceRules = append(actions.ServiceRules, d.Permissions)
		}
	}
	m.Run()
}
