package actions

import "reflect"

// ServiceRules are those of all services, which this package cannot import. TestMain sets them.
var ServiceRules []*Rules

// Compile tells whether an operation's row fits an input type.
func Compile(service, op string, in reflect.Type) error {
	n, err := build("us-test-1", nil, ServiceRules)
	if err != nil {
		return err
	}
	_, err = n.compile(n.ops[service][op].row, in)
	return err
}

// HasType tells whether Hive has a type of resource in any service.
func HasType(name string) bool {
	for _, s := range mustParse().services {
		if s.resources[name] != nil {
			return true
		}
	}
	return false
}
