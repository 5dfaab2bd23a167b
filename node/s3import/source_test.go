package s3import

import (
	"fmt"
	"testing"
)

func TestOnlyAWSHasEndpointsByRegion(t *testing.T) {
	for from, want := range map[string]string{
		"https://s3.amazonaws.com":                     "https://s3.eu-west-1.amazonaws.com",
		"https://s3-us-west-2.amazonaws.com":           "https://s3.eu-west-1.amazonaws.com",
		"https://s3.dualstack.us-east-1.amazonaws.com": "https://s3.dualstack.eu-west-1.amazonaws.com",
		"https://s3.example.com":                       "https://s3.example.com",
	} {
		if got := regionalEndpoint(from, "eu-west-1"); got != want || regionalEndpoint(from, "example.com/") != from {
			t.Errorf("%s became %s", from, got)
		}
	}
}

func TestReservedTagsDoNotCostTheOthers(t *testing.T) {
	const set, own = "<Tagging><TagSet>%s</TagSet></Tagging>", "<Tag><Key>team</Key><Value>aws:web</Value></Tag>"
	b := &bucket{Importer: New(Config{})}
	got, err := b.withoutReservedTags(fmt.Sprintf(set, "<Tag><Value/><Key>aws:stack</Key></Tag>"+own))
	if err != nil || got != fmt.Sprintf(set, own) || b.Result().Skipped != 1 {
		t.Errorf("%s, %v", got, err)
	}
}
