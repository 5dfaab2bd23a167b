package compat

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// service describes a service that scenarios can call.
type service struct {
	title     string // its heading in docs/api.md
	sdk       sdkClient
	name      string // in the aws CLI and boto3
	version   string // of the query protocol; "" if Wire cannot call the service
	namespace string
}

// sdkClient is a client type of the Go SDK and its constructor. adjust gets the service's Options struct.
type sdkClient struct {
	reflect.Type
	create func(cfg aws.Config, adjust func(options reflect.Value)) reflect.Value
}

func sdkOf[C, O any](create func(aws.Config, ...func(*O)) *C) sdkClient {
	return sdkClient{reflect.TypeFor[*C](), func(cfg aws.Config, adjust func(reflect.Value)) reflect.Value {
		return reflect.ValueOf(create(cfg, func(o *O) { adjust(reflect.ValueOf(o).Elem()) }))
	}}
}

// clientName returns the name by which the aws CLI and boto3 call a service.
func clientName(name string) string { return cmp.Or(services()[name].name, name) }

// Answered returns the operations with a handler, as "service Operation". page is the path of docs/api.md, which is
// generated from the binary's own tables. `make lint` fails if it is out of date.
func Answered(page string) ([]string, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for name, s := range services() {
		names[s.title] = name
	}
	var ops []string
	name, listed := "", false
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case strings.HasPrefix(line, "## "):
			if name = names[line[3:]]; name == "" {
				return nil, fmt.Errorf("unknown service %q: run `make generate`", line[3:])
			}
		case strings.HasPrefix(line, "### "):
			listed = strings.HasPrefix(line, "### Implemented")
		case listed && strings.HasPrefix(line, "| `"):
			ops = append(ops, name+" "+strings.Split(line, "`")[1])
		}
	}
	if len(ops) == 0 {
		return nil, fmt.Errorf("%s lists no answered operations", page)
	}
	return ops, nil
}
