package fsm

import (
	"slices"
	"testing"
)

// oneOfEach creates one resource of each kind, with tags, in an account.
func oneOfEach(w *Writer, account AccountID) {
	Instances.Put(w, "i-1", Instance{ID: "i-1", Account: account, State: InstanceTerminated, Node: "n-a"})
	Volumes.Put(w, "vol-1", Volume{ID: "vol-1", Account: account, Replicas: []NodeID{"n-a"}})
	Snapshots.Put(w, "snap-1", Snapshot{ID: "snap-1", Account: account})
	Images.Put(w, "ami-1", Image{ID: "ami-1", Account: account})
	keyPairs.Put(w, Key(string(account), "key"), KeyPair{ID: "key-1", Account: account, Name: "key"})
	ImportTasks.Put(w, "import-ami-1", ImportTask{ID: "import-ami-1", Account: account})
	ExportTasks.Put(w, "export-ami-1", ExportTask{ID: "export-ami-1", Account: account})
	VPCs.Put(w, "vpc-1", VPC{ID: "vpc-1", Account: account, VNI: 1, Default: true})
	Subnets.Put(w, "subnet-1", Subnet{ID: "subnet-1", Account: account, VPC: "vpc-1"})
	SecurityGroups.Put(w, "sg-1", SecurityGroup{ID: "sg-1", Account: account, VPC: "vpc-1"})
	SecurityGroupRules.Put(w, "sgr-1", SecurityGroupRule{ID: "sgr-1", Account: account, Group: "sg-1"})
	InternetGateways.Put(w, "igw-1", InternetGateway{ID: "igw-1", Account: account, VPC: "vpc-1"})
	EgressGateways.Put(w, "eigw-1", EgressGateway{ID: "eigw-1", Account: account, VPC: "vpc-1"})
	VPNGateways.Put(w, "vgw-1", VPNGateway{ID: "vgw-1", Account: account, VPC: "vpc-1"})
	PublicAccessExclusions.Put(w, "vpcbpa-exclude-1", PublicAccessExclusion{ID: "vpcbpa-exclude-1", Account: account})
	NetworkACLs.Put(w, "acl-1", NetworkACL{ID: "acl-1", Account: account, VPC: "vpc-1"})
	Peerings.Put(w, "pcx-1", Peering{ID: "pcx-1", Requester: PeeringSide{Account: account, VPC: "vpc-1"}, Accepter: PeeringSide{Account: account, VPC: "vpc-2"}})
	Endpoints.Put(w, "vpce-1", Endpoint{ID: "vpce-1", Account: account, VPC: "vpc-1"})
	PrefixLists.Put(w, "pl-1", PrefixList{ID: "pl-1", Account: account, Version: 1})
	DHCPOptionSets.Put(w, "dopt-1", DHCPOptions{ID: "dopt-1", Account: account})
	RouteTables.Put(w, "rtb-1", RouteTable{ID: "rtb-1", Account: account, VPC: "vpc-1"})
	SubnetReservations.Put(w, "scr-1", SubnetReservation{ID: "scr-1", Account: account, Subnet: "subnet-1"})
	Interfaces.Put(w, "eni-1", Interface{ID: "eni-1", Account: account, VPC: "vpc-1", Subnet: "subnet-1"})
	Addresses.Put(w, "192.0.2.1", Address{Public: "192.0.2.1", ID: "eipalloc-1", Account: account, Interface: "eni-1"})
	LaunchTemplates.Put(w, "lt-1", LaunchTemplate{ID: "lt-1", Account: account, Name: "web", CreatedBy: string(account)})
	LaunchTemplateVersions.Put(w, versionKey("lt-1", 1), LaunchTemplateVersion{Template: "lt-1", Number: 1, CreatedBy: string(account)})
	CustomerKeys.Put(w, "key-1", CustomerKey{ID: "key-1", Account: account, Policy: "{}", Versions: []KeyVersion{{Number: 1}}})
	LoadBalancers.Put(w, BalancerKey(account, "b"), LoadBalancer{ID: "elb-1", Account: account, Name: "b", VPC: "vpc-1"})
	TrustStores.Put(w, BalancerKey(account, "s"), TrustStore{ID: "ts-1", Account: account, Name: "s"})
	TargetGroups.Put(w, BalancerKey(account, "t"), TargetGroup{ID: "tg-1", Account: account, Name: "t", VPC: "vpc-1"})
	NATGateways.Put(w, "nat-1", NATGateway{ID: "nat-1", Account: account, VPC: "vpc-1", Subnet: "subnet-1", Interface: "eni-1"})
	InsightsPaths.Put(w, "nip-1", InsightsPath{ID: "nip-1", Account: account, Source: "i-1"})
	InsightsAnalyses.Put(w, "nia-1", InsightsAnalysis{ID: "nia-1", Account: account, Path: "nip-1"})
	PlacementGroups.Put(w, "pg-1", PlacementGroup{ID: "pg-1", Account: account, Name: "apart", Strategy: PlaceSpread})
	CapacityReservations.Put(w, "cr-1", CapacityReservation{ID: "cr-1", Account: account, State: ReservationActive, Free: []HeldRoom{{Node: "n-a", Count: 1}}})
	SpotRequests.Put(w, "sir-1", SpotRequest{ID: "sir-1", Account: account, State: SpotOpen})
	Fleets.Put(w, "fleet-1", Fleet{ID: "fleet-1", Account: account})
	FlowLogs.Put(w, "fl-1", FlowLog{ID: "fl-1", Account: account, Resource: "vpc-1"})
	Certificates.Put(w, "cert-1", Certificate{ID: "cert-1", Account: account})
	AccountCAs.Put(w, account, AccountCA{Account: account})
	CertificateOrders.Put(w, account, CertificateOrder{})
	DNSHealthChecks.Put(w, Key(string(account), "1"), DNSHealthCheck{ID: "1", Account: account})
	DelegationSets.Put(w, Key(string(account), "N1"), DelegationSet{ID: "N1"})
	RetentionRules.Put(w, "rbin-1", RetentionRule{ID: "rbin-1", Account: account})
	BatchJobs.Put(w, "job-1", BatchJob{ID: "job-1", Account: account, State: JobNew})
	JobReports.Put(w, JobReportKey("job-1", 0), JobReport{Key: string(account)})
	Buckets.Put(w, "bucket", Bucket{Owner: account})
	for _, t := range resources {
		for id := range t.ofAccount(&w.View, account) {
			putTags(w, account, t.is.tagged(id), []Tag{{Key: "k", Value: "v"}})
		}
	}
}

func TestAnErasedAccountLeavesNoResourceOfAnyKind(t *testing.T) {
	m := newMachine(t)
	const account, other = AccountID("111111111111"), AccountID("999999999999")
	for i, id := range []AccountID{account, other} {
		if err := m.Apply(entry(t, uint64(i+1), &CreateAccount{Account: Account{ID: id}})); err != nil {
			t.Fatal(err)
		}
	}
	change(t, m, func(w *Writer) { oneOfEach(w, account) })
	view(t, m, func(v *View) {
		for _, r := range resources[:coreResources] {
			kind := r.is
			ids := slices.Collect(r.ofAccount(v, account))
			if len(ids) != 1 {
				t.Fatalf("%d resources of type %s: oneOfEach has to make one", len(ids), kind.Type)
			}
			if kind.Type != "bucket" && (!ResourceExists(v, account, ids[0]) || ResourceExists(v, other, ids[0]) || TypeOf(ids[0]) != kind.Type) {
				t.Errorf("%s of type %s is not found as the account's", ids[0], kind.Type)
			}
		}
	})
	change(t, m, func(w *Writer) { (&EraseAccount{ID: account, Entities: true}).Record(w) })
	if left := tablesWith(t, m, string(account)); len(left) > 0 {
		t.Errorf("still in %v", left)
	}
}

func TestResourcesAreDeletedBeforeWhatTheyNeed(t *testing.T) {
	var seen []string
	for _, r := range Resources() {
		for _, need := range r.Needs {
			if slices.Contains(seen, need) {
				t.Errorf("%s is deleted before %s, which needs it", need, r.Type)
			}
		}
		seen = append(seen, r.Type)
	}
	if len(seen) != len(resources) {
		t.Errorf("%d kinds of %d", len(seen), len(resources))
	}
}

func TestARefusalIsTheSameBehindTheLeaderHop(t *testing.T) {
	for _, refusal := range []error{
		RefuseID(ErrNotFound, InstanceID("i-0123456789abcdef0")), RefuseID(ErrExists, BucketName("a").Resource()),
		Refuse(ErrExists, "user", "bob"), Refuse(ErrNotFound, "policy", "arn:aws:iam::1:policy/a/b"),
		OverLimit(QuotaVolumes, 7), Errorf(ErrDenied, "join token is %s", "used up"),
	} {
		e, ok := refusal.(*Error) //nolint:errorlint // it is not wrapped
		if !ok {
			t.Fatalf("%T", refusal)
		}
		if got := DecodeError(e.Encode()); *got != *e {
			t.Errorf("%+v arrives as %+v", *e, *got)
		}
	}
	if e := DecodeError(200, "x"); e.Cause == nil || e.Name != "x" {
		t.Errorf("a code of a newer version: %+v", e)
	}
}
