package fsm_test

import (
	"errors"
	"fmt"
	"testing"

	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
	"hive/service/sqs/sqsfsm"
)

// draft returns a decision that is based on the present state.
func (s ec2State) draft(choose func(*fsm.Draft)) fsm.Command {
	s.t.Helper()
	var cmd fsm.Command
	s.view(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		choose(d)
		cmd = d.Command()
	})
	return cmd
}

func subnetNumber(i int) fsm.Subnet {
	return fsm.Subnet{ID: fsm.SubnetID(fmt.Sprint("subnet-n", i)), Account: ec2Account, VPC: "vpc-1", Zone: "za", CIDR: fmt.Sprintf("172.31.%d.0/24", 100+i)}
}

func TestADecisionIsRecordedWhole(t *testing.T) {
	s := newEC2State(t)
	token := &fsm.ClientToken{Account: ec2Account, Op: "CreateSubnet", Token: "t", Hash: []byte("h")}
	cmd := s.draft(func(d *fsm.Draft) {
		x := subnetNumber(1)
		fsm.Subnets.Save(d, x.ID, x)
		d.Tag(ec2Account, string(x.ID), []fsm.Tag{{Key: "k", Value: "v"}})
		d.Once(token, string(x.ID))
		g, _ := fsm.SecurityGroups.Read(d, "sg-1")
		g.Description = "changed"
		fsm.SecurityGroups.Save(d, g.ID, g)
	})
	s.must(cmd)
	s.view(func(v *fsm.View) {
		g, _ := fsm.SecurityGroups.Get(v, "sg-1")
		used, _ := fsm.TokenUsed(v, ec2Account, "CreateSubnet", "t")
		if !fsm.Subnets.Has(v, "subnet-n1") || g.Description != "changed" || len(fsm.TagsOf(v, "subnet-n1")) != 1 || len(used.IDs) != 1 {
			t.Errorf("group %+v, tags %v, token %+v", g, fsm.TagsOf(v, "subnet-n1"), used)
		}
	})
	s.refused(cmd, fsm.ErrConflict) // the same again
	s.must(s.draft(func(d *fsm.Draft) { fsm.Subnets.Remove(d, "subnet-n1") }))
	s.view(func(v *fsm.View) {
		if fsm.Subnets.Has(v, "subnet-n1") || len(fsm.TagsOf(v, "subnet-n1")) != 0 {
			t.Error("the subnet or its tags are still there")
		}
	})
	if cmd := s.draft(func(d *fsm.Draft) { fsm.VPCs.Read(d, "vpc-1") }); cmd != nil {
		t.Errorf("a decision to write nothing is the command %+v", cmd)
	}
}

func TestADraftShowsItsLastWriteOfARecord(t *testing.T) {
	newEC2State(t).draft(func(d *fsm.Draft) {
		g, stored := fsm.SecurityGroups.Drafted(d, "sg-1")
		for _, g.Description = range []string{"first", "second"} {
			fsm.SecurityGroups.Save(d, g.ID, g)
		}
		saved, _ := fsm.SecurityGroups.Drafted(d, g.ID)
		fsm.SecurityGroups.Remove(d, g.ID)
		if _, remains := fsm.SecurityGroups.Drafted(d, g.ID); !stored || saved.Description != "second" || remains {
			t.Errorf("stored: %t, saved: %+v, remains: %t", stored, saved, remains)
		}
	})
}

func TestADecisionIsOvertakenByAChangeOfWhatItRead(t *testing.T) {
	changes := map[string]func(*fsm.Draft){
		"a record that was read": func(d *fsm.Draft) {
			x, _ := fsm.VPCs.Read(d, "vpc-1")
			x.DNSNames = !x.DNSNames
			fsm.VPCs.Save(d, x.ID, x)
		},
		"a record that was not there":    func(d *fsm.Draft) { x := subnetNumber(9); x.VPC = "vpc-2"; fsm.Subnets.Save(d, x.ID, x) },
		"a record that joins a listing":  func(d *fsm.Draft) { x := subnetNumber(2); fsm.Subnets.Save(d, x.ID, x) },
		"a record that leaves a listing": func(d *fsm.Draft) { fsm.Subnets.Remove(d, "subnet-1") },
		"a record of a listing": func(d *fsm.Draft) {
			x, _ := fsm.Subnets.Read(d, "subnet-1")
			x.Default = !x.Default
			fsm.Subnets.Save(d, x.ID, x)
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			s := newEC2State(t)
			decide := func(d *fsm.Draft) {
				fsm.VPCs.Read(d, "vpc-1")
				fsm.Subnets.Read(d, "subnet-n9")
				for range fsm.Subnets.ReadBy(d, fsm.ByVPC, "vpc-1") { //nolint:revive // it is the reading that counts
				}
				fsm.SecurityGroups.Save(d, "sg-2", fsm.SecurityGroup{ID: "sg-2", Account: ec2Account, VPC: "vpc-1", Name: "two"})
			}
			late := s.draft(decide)
			s.must(s.draft(change))
			s.refused(late, fsm.ErrConflict)
			s.must(s.draft(decide))
		})
	}
}

func TestADecisionIsNotOvertakenByOtherChanges(t *testing.T) {
	s := newEC2State(t)
	late := s.draft(func(d *fsm.Draft) {
		fsm.VPCs.Read(d, "vpc-1")
		x := subnetNumber(1)
		fsm.Subnets.Save(d, x.ID, x)
	})
	s.must(s.draft(func(d *fsm.Draft) { x := subnetNumber(2); fsm.Subnets.Save(d, x.ID, x) }))
	s.must(late)
}

func TestADecisionKeepsToQuotasAndAccounts(t *testing.T) {
	s := newEC2State(t)
	s.must(&fsm.SetQuota{Account: ec2Account, Name: fsm.QuotaSubnets, Limit: 3})
	save := func(from, to int) fsm.Command {
		return s.draft(func(d *fsm.Draft) {
			for i := from; i < to; i++ {
				fsm.Subnets.Save(d, subnetNumber(i).ID, subnetNumber(i))
			}
		})
	}
	s.refused(save(0, 3), fsm.ErrLimit)
	s.must(save(0, 2))
	s.refused(save(2, 3), fsm.ErrLimit)
	s.must(save(0, 2)) // no new ones
	s.refused(s.draft(func(d *fsm.Draft) {
		fsm.Subnets.Save(d, "subnet-x", fsm.Subnet{ID: "subnet-x", Account: "333333333333", VPC: "vpc-1"})
	}), fsm.ErrNotFound)
}

func TestADecisionOfANewerVersionStopsTheNode(t *testing.T) {
	for name, cmd := range map[string]*fsm.Decision{
		"table": {Write: []fsm.Writing{{Table: "warp-drive", Key: "wd-1", Record: []byte{0xa0}}}},
		"field": {Write: []fsm.Writing{{Table: "subnet", Key: "subnet-1", Record: []byte{0xa1, 0x18, 0x63, 0x01}}}},
		"index": {Read: []fsm.Reading{{Table: "subnet", Index: "mood", Key: "good"}}},
	} {
		if _, err := fsm.EncodeCommand(cmd); err == nil {
			t.Errorf("%s: it is encoded", name)
		}
	}
	entry := append([]byte{1, 590 >> 8, 590 & 0xff}, 0xa1, 0x02, 0x81, 0xa2, 0x01, 0x61, 'x', 0x02, 0x61, 'y') // a write to table x
	if _, err := fsm.DecodeCommand(fsm.Control, entry); !errors.Is(err, fsm.ErrUnknownKind) {
		t.Errorf("an entry that writes an unknown table: %v", err)
	}
}

// A node stops at a decision that reads an index that it lacks.
func TestDecisionsReadNoNewIndexDuringAnUpgrade(t *testing.T) {
	s := newEC2State(t)
	s.must(&fsm.RaiseLevel{Level: 2})
	check := func(cmd fsm.Command) error {
		entry, err := fsm.EncodeCommand(cmd)
		return errors.Join(err, fsm.CheckLevel(2, entry))
	}
	newer := &fsm.Decision{Read: []fsm.Reading{{Table: fsm.VPNGateways.Name, Index: fsm.ByVPC, Key: "vpc-2"}}}
	if err := check(newer); !errors.Is(err, fsm.ErrNewer) {
		t.Errorf("a new index: got %v, want ErrNewer", err)
	}
	deletion := s.draft(func(d *fsm.Draft) {
		fsm.ClearVPC(d, "vpc-2")
		fsm.VPCs.Remove(d, "vpc-2")
	})
	if err := check(deletion); err != nil {
		t.Errorf("deleting a VPC: %v", err)
	}
	s.must(&fsm.RaiseLevel{Level: 3})
	s.refused(deletion, fsm.ErrConflict)
}

// An older member refuses a quota that it lacks, so the others must too.
func TestQuotasOfNewResourcesWaitForTheUpgrade(t *testing.T) {
	s := newEC2State(t)
	s.must(&fsm.RaiseLevel{Level: 2})
	s.must(&fsm.SetQuota{Account: ec2Account, Name: "route-tables", Limit: 1})
	for _, name := range []string{"fleets", "vpn-gateways", "certificates", "secrets", "queues", fsm.QuotaALBs, secretsfsm.QuotaSecretKiB, sqsfsm.QuotaQueueMiB} {
		s.refused(&fsm.SetQuota{Account: ec2Account, Name: name, Limit: 1}, fsm.ErrInvalid)
	}
	s.must(&fsm.RaiseLevel{Level: 3})
	s.must(&fsm.SetQuota{Account: ec2Account, Name: "fleets", Limit: 1})
}
