package compat

import (
	"context"
	_ "embed" // embeds the Python program that calls boto3
	"errors"
	"fmt"
)

//go:embed boto.py
var botoProgram string

// Boto sends calls with the distribution's boto3. It never retries, and leaves the validation of parameters to the
// server.
type Boto struct {
	*Driver
	known map[string]bool // operations that this boto3 has, such as "iam GetUser"
}

// NewBoto starts the distribution's Python, which has the packaged boto3.
func NewBoto() (*Boto, error) {
	d, err := StartDriver("boto3", nil, "/usr/bin/python3", "-c", botoProgram, "--unchecked")
	if err != nil {
		return nil, err
	}
	b := &Boto{d, map[string]bool{}}
	for name := range services() {
		answer, err := d.send(context.Background(), Call{Service: name}, nil)
		if err != nil {
			return nil, errors.Join(err, d.Close())
		}
		list, _ := answer["operations"].([]any)
		for _, op := range list {
			b.known[fmt.Sprint(name, " ", op)] = true
		}
	}
	return b, nil
}

// Knows tells whether this boto3 has an operation. A distribution's version may be older than the API.
func (b *Boto) Knows(service, op string) bool { return b.known[service+" "+op] }

// NewDefaultBoto starts the boto3 of a Python interpreter with its default settings. It resolves domain and its
// subdomains to ip, and connects to no other address.
func NewDefaultBoto(python string, env []string, domain, ip string) (*Driver, error) {
	return StartDriver("boto3", env, python, "-c", botoProgram, "--resolve", domain, ip)
}
