package cluster

import (
	"errors"
	"testing"

	"hive/fsm"
)

func TestOnlyTheOwnerOfADomainPublishesZonesInIt(t *testing.T) {
	const first, shop, team = "111111111111", "222222222222", "333333333333"
	var tuning Tuning
	err := errors.Join(tuning.Set("endpoint.name", "cloud.example.org"),
		tuning.Set("endpoint.domain.Example.org.", shop), tuning.Set("endpoint.domain.team.example.org", team))
	if err != nil {
		t.Fatal(err)
	}
	for name, owner := range map[string]fsm.AccountID{
		"org.": first, "myexample.org.": first, "example.org.": shop, "www.example.org.": shop,
		"team.example.org.": team, "a.team.example.org.": team, `a\056team.example.org.`: shop,
		"cloud.example.org.": "", "s3.cloud.example.org.": "",
		`\124eam.example.org.`: "", // "Team", which DNS does not distinguish from "team"
	} {
		for _, account := range []fsm.AccountID{first, shop, team} {
			z := fsm.HostedZone{Name: name, Account: account}
			if got := tuning.Publishes(z, first); got != (account == owner) {
				t.Errorf("%s of %s: published is %v", name, account, got)
			}
			if z.Private = true; tuning.Publishes(z, first) {
				t.Errorf("the private zone %s is published", name)
			}
		}
	}
	err = errors.Join(tuning.Set("endpoint.domain.example.org", ""), tuning.Set("endpoint.domain.team.example.org", ""))
	if err != nil || tuning.Domains != nil {
		t.Errorf("after removing all domains: %v, %v", tuning.Domains, err)
	}
}
