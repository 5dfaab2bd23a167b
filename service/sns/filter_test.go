package sns

import (
	"strings"
	"testing"

	"hive/service/sns/snsfsm"
)

// filterCases are a policy, then messages that it passes, and after "!" those that it does not.
var filterCases = [][]string{
	{`{"a":["x",1,true,null]}`, `{"a":"x"}`, `{"a":1.000001}`, `{"a":["y",true]}`, `{"a":null}`, "!", `{}`, `{"a":"1"}`, `{"a":{"b":"x"}}`},
	{`{"a":["x"],"b":["y"]}`, `{"a":"x","b":"y","c":1}`, "!", `{"a":"x"}`},
	{`{"a":[{"anything-but":["x",1]}]}`, `{"a":"y"}`, `{"a":["x","y"]}`, "!", `{"a":1}`, `{"a":["x"]}`, `{}`},
	{`{"a":[{"anything-but":{"prefix":"x"}}]}`, `{"a":"yx"}`, "!", `{"a":"xy"}`},
	{`{"a":[{"prefix":"x"},{"suffix":".png"},{"equals-ignore-case":"É"}]}`, `{"a":"xy"}`, `{"a":"a.png"}`, `{"a":"é"}`, "!", `{"a":1}`},
	{`{"a":[{"wildcard":"a*b*ba"}]}`, `{"a":"abba"}`, `{"a":"a-b-ba"}`, "!", `{"a":"aba"}`, `{"a":"abbab"}`},
	{`{"a":[{"numeric":[">",0,"<=",5]}]}`, `{"a":5}`, `{"a":0.1}`, "!", `{"a":0}`, `{"a":"3"}`},
	{`{"a":[{"cidr":"10.0.0.0/24"}]}`, `{"a":"10.0.0.255"}`, "!", `{"a":"10.0.1.0"}`},
	{`{"a":[{"exists":true}]}`, `{"a":""}`, "!", `{}`, `{"a":{"b":1}}`},
	{`{"a":{"b":[{"exists":false}]}}`, `{"c":1}`, `{"a":{"c":1}}`, "!", `{"a":{"b":1}}`},
	{`{"Records":{"s3":{"key":["k"]}}}`, `{"Records":[{},{"s3":{"key":"k"}}]}`, "!", `{"Records":[]}`},
	{`{"a":[1],"$or":[{"b":[2]},{"c":[3]}]}`, `{"a":1,"c":3}`, "!", `{"a":1}`, `{"b":2}`},
	{`{"a.b.c":[1]}`, `{"a":{"b":{"c":1}}}`, `{"a.b":{"c":1}}`, `{"a":[{"b.c":1}]}`, `{"a":2,"a.b.c":1}`, "!", `{"a":{"c":1}}`},
	{`{"a":{"b":[1],"c":[2]}}`, `{"a.b":1,"a.c":2}`, `{"a.b":1,"a":{"b":3,"c":2}}`, `{"a":0,"a.b":1,"a.c":2}`, "!", `{"a.b":1}`},
	{`{"a.b":[{"exists":false}]}`, `{"a":1}`, "!", `{"a":{"b":1}}`, `{"a":1,"a.b":1}`},
	// Version 0.3.0 stored these.
	{`{"a":[{"wildcard":"\\` + strings.Repeat("*", 1000) + `z"}]}`, `{"a":"\\z"}`, "!", `{"a":"*z"}`},
	{`{"a":[{"anything-but":[]}],"b":[{"anything-but":{"cidr":"10.0.0.0/8"}}]}`, `{"a":1,"b":"x"}`, "!", `{"a":1,"b":"10.0.0.1"}`},
}

func bodyFilter(policy string) (filter, error) {
	return filterOf(&snsfsm.Subscription{Attributes: map[string]string{"FilterPolicy": policy, "FilterPolicyScope": scopeBody}})
}

func withBody(text string) pending { return newPending(nil, &notification{Message: text}) }

func TestFilterPoliciesPassWhatTheGuideSays(t *testing.T) {
	for _, c := range filterCases {
		f, err := bodyFilter(c[0])
		if err != nil {
			t.Fatal(c[0], err)
		}
		want := true
		for _, text := range c[1:] {
			if text == "!" {
				want = false
			} else if f.passes(nil, withBody(text)) != want {
				t.Errorf("%s on %s: want %t", c[0], text, want)
			}
		}
	}
}

func TestInvalidFilterPoliciesAreRefused(t *testing.T) {
	many := "[" + strings.Repeat("1,", 12) + "1]"
	for _, text := range []string{
		`[]`, `{"a":[]}`, `{"a":"x"}`, `{"a":[["x"]]}`, `{"a":{"b":[1]}}`, `{"a":[{"regex":"x"}]}`, `{"a":[{"prefix":1}]}`,
		`{"a":[{"numeric":["<"]}]}`, `{"a":[{"cidr":"x"}]}`, `{"$or":[{"a":[1]}]}`, `{"a":[{"anything-but":[{}]}]}`,
		`{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"f":[1]}`, `{"a":` + many + `,"b":` + many + `}`,
		`{"a":[{"wildcard":"` + strings.Repeat("*", 101) + `"}]}`, `{"a":[{"anything-but":{"prefix":[` + strings.Repeat(`"a",`, 150) + `"a"]}}]}`,
	} {
		if checkFilter(&snsfsm.Subscription{Attributes: map[string]string{"FilterPolicy": text}}) == nil {
			t.Errorf("%.80s is accepted", text)
		}
	}
}

func FuzzFilter(f *testing.F) {
	for _, c := range filterCases {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, policy, message string) {
		one, err := bodyFilter(policy)
		if err != nil {
			return
		}
		m := withBody(message)
		if twice, err := bodyFilter(`{"$or":[` + policy + `,` + policy + `]}`); err == nil && twice.passes(nil, m) != one.passes(nil, m) {
			t.Error("an alternative of the policy and itself differs from the policy")
		}
	})
}
