package ec2

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/api/ec2api"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/ec2/vmimport"
)

// filterNames are the filters that an operation of a service without any state says that it takes.
func filterNames(t *testing.T, op *protocol.Operation) []string {
	return operation.FilterNames(t.Context(), op, ec2api.Bind(wholeAPI{New(Config{}), vmimport.New(New(Config{}).Core, vmimport.Config{})})[op.Name])
}

// filtersOf returns the member of a request that has the filters, or an invalid value.
func filtersOf(in reflect.Value) reflect.Value {
	if f := in.FieldByName("Filters"); f.IsValid() {
		return f
	}
	return in.FieldByName("Filter")
}

func TestEveryOperationThatTakesFiltersNamesThem(t *testing.T) {
	for _, op := range operations(t) {
		if got := filterNames(t, op); (len(got) > 0) != operation.TakesFilters(op) {
			t.Errorf("%s: the model has filters: %v, and they are named %q", op.Name, operation.TakesFilters(op), got)
		}
	}
}

func TestEveryFilterThatIsNamedIsTakenAndNoOther(t *testing.T) {
	r, tried, ops := newEveryRig(t), 0, 0
	ask := func(op, name string) error {
		in := r.listing(t, op).Addr()
		filtersOf(in.Elem()).Set(reflect.ValueOf([]types.Filter{{Name: &name, Values: []string{"x", "*y?"}}}))
		_, err := call(r.ctx, r.Client, op, in.Interface())
		return err
	}
	for _, op := range operations(t) {
		if !operation.TakesFilters(op) {
			continue
		}
		ops++
		names := filterNames(t, op)
		for _, name := range names {
			tried++
			if err := ask(op.Name, name); err != nil {
				t.Errorf("%s by %s: %v", op.Name, name, err)
			}
		}
		for _, name := range []string{"no-such-filter", "tag", "Tag:a", "vpc_id", strings.ToUpper(names[0])} {
			err := ask(op.Name, name)
			if ec2test.WantCode(t, err, "InvalidParameterValue"); httpStatus(err) != 400 || !strings.Contains(err.Error(), "The filter '"+name+"' is invalid") {
				t.Errorf("%s by %s: %v", op.Name, name, err)
			}
		}
	}
	t.Logf("%d operations, %d filters", ops, tried)
}

func TestEveryFilterThatAWSDocumentsIsTaken(t *testing.T) {
	raw, err := os.ReadFile("testdata/filters.txt")
	if err != nil {
		t.Fatal(err)
	}
	api, documented := ec2api.API(), 0
	for line := range strings.Lines(string(raw)) {
		words := strings.Fields(line)
		if words[0] == "#" {
			continue
		}
		for _, name := range words[1:] {
			if documented++; !slices.Contains(filterNames(t, api.Operation(words[0])), name) {
				t.Errorf("%s has no filter %s", words[0], name)
			}
		}
	}
	t.Logf("%d documented filters", documented)
}
