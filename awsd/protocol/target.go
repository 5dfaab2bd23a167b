package protocol

import (
	"net/http"
	"strings"
)

// targetRoutes finds the operation of an awsJson1_1 request by its X-Amz-Target:
// https://smithy.io/2.0/aws/protocols/aws-json-1_1-protocol.html. The path is always "/".
type targetRoutes struct {
	dialect dialect
	target  string
	ops     map[string]*Operation
}

func (rs targetRoutes) find(r *http.Request) (*Operation, error) {
	name, ok := cutTarget(r.Header.Get("X-Amz-Target"), rs.target)
	op := rs.ops[name]
	if !ok || name == "" || r.Method != http.MethodPost || r.URL.Path != "/" {
		return nil, rs.dialect.missingAction()
	}
	if op == nil {
		return nil, Errorf(http.StatusBadRequest, "UnknownOperationException", "The operation %s is not supported.", name)
	}
	return op, nil
}

func (targetRoutes) labels(*Operation, *http.Request) ([]pair, error) { return nil, nil }

// cutTarget parts "CloudTrail_20131101.LookupEvents". Some clients write a namespace before the service's name.
func cutTarget(target, service string) (operation string, ok bool) {
	i := strings.LastIndexByte(target, '.')
	if i < 0 || service == "" {
		return "", false
	}
	name := target[:i]
	return target[i+1:], name == service || strings.HasSuffix(name, "."+service)
}

// targetDialect is that of JSON services, whose requests name their operation in X-Amz-Target.
type targetDialect struct {
	jsonDialect
	Complaints
}

// invalidCode is the code of what is wrong with the member that a path begins with.
func (d targetDialect) invalidCode(path string) string {
	member, _, _ := strings.Cut(path, ".")
	for _, m := range d.Members {
		if m.Member == member || m.Member == "" {
			return m.Code
		}
	}
	return "ValidationException"
}

func (targetDialect) missingAction() *Error {
	return Errorf(http.StatusBadRequest, "UnknownOperationException", "The X-Amz-Target header does not specify an operation of this service.")
}

func (d targetDialect) unknownAction(string, string, string) *Error { return d.missingAction() }

func (d targetDialect) invalid(found []violation) *Error {
	return Errorf(http.StatusBadRequest, d.invalidCode(found[0].path), "%s", aggregated(d.disclosed(found)))
}

func (d targetDialect) badValue(name, value string, c *codec) *Error {
	if c.kind == kindEnum {
		e := queryDialect{}.badValue(name, value, c)
		e.Code = d.invalidCode(lowerFirst(name))
		return e
	}
	return d.malformed("the value of " + name + " is not valid. " + c.expectation())
}

func (d targetDialect) missing(names []string) *Error {
	e := queryDialect{}.missing(names)
	e.Code = d.invalidCode("")
	return e
}

// restJSONDialect is that of services of restJson1 that have a code of their own for invalid members.
type restJSONDialect struct{ targetDialect }

func (restJSONDialect) missingAction() *Error { return jsonDialect{}.missingAction() }

func (restJSONDialect) unknownAction(string, string, string) *Error {
	return jsonDialect{}.missingAction()
}
