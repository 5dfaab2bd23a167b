package vpc_test

import (
	"strings"
	"testing"

	"hive/fsm"
)

func TestMultivalueAnswersAreServedTogether(t *testing.T) {
	w := world(t, guests()[:1])
	z := fsm.HostedZone{ID: "Z1", Account: "000000000001", Name: "example."}
	w.Decide(func(d *fsm.Draft) {
		fsm.HostedZones.Save(d, fsm.HostedZoneKey(z.Account, z.ID), z)
		for id, value := range map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.1"} {
			r := fsm.RecordSet{Zone: z.ID, Name: "www.example.", Type: "A", TTL: 10, SetID: id, Values: []string{value}}
			fsm.RecordSets.Save(d, r.Key(z.Account), r)
		}
	})
	if plan := wanted(t, w, "n1", underlay); !strings.Contains(plan, `record www.example 10 A ["10.0.0.1" "10.0.0.2"]`) {
		t.Error(plan)
	}
}
