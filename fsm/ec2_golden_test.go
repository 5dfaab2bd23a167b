package fsm

import (
	"hash/fnv"
	"reflect"
	"slices"
)

// ec2Golden are examples of the commands of EC2 and EBS. A field's value depends on its name, so a new field does not
// change the values of others.
var ec2Golden = func() []Command {
	var out []Command
	for _, rows := range [][]KindEntry{vpcKinds, instanceKinds, volumeKinds, volumeChangeKinds, volumeLogKinds, imageKinds, tagKinds, chunkKinds} {
		for _, row := range rows {
			cmd := row.New()
			fillByName(reflect.ValueOf(cmd).Elem(), "")
			out = append(out, cmd)
		}
	}
	return append(out, &Decision{
		Read: []Reading{{Table: "subnet", Index: ByVPC, Key: "vpc-1", Sum: []byte{1}}},
		Write: []Writing{
			{Table: "subnet", Key: "subnet-1", Record: must(encoder.Marshal(Subnet{ID: "subnet-1", VPC: "vpc-1"}))},
			{Table: "vpc", Key: "vpc-1"},
		},
		Tags: []NewTags{{Account: "1", Resource: "subnet-1", Tags: []Tag{{Key: "k", Value: "v"}}}},
		Once: &ClientToken{Account: "1", Op: "CreateSubnet", Token: "t", Hash: []byte{2}, IDs: []string{"subnet-1"}, Created: 3},
	})
}()

// added lists fields that records got after the first release. Commands of that time never write them, so their bytes are without them.
var added = map[string][]string{
	"Instance":        {"Unstopped", "NameA", "NameAAAA", "NamedByID", "Detailed", "StaysDown", "PlacementGroup", "Partition", "CapacityReservation", "CapacityPreference", "CapacityTarget", "Standard", "CPU", "TPM", "SecureBoot", "Hardware", "GPUs", "Devices", "SpotRequest", "Hibernation", "Nested"},
	"Recover":         {"Heads"},
	"NodeCapacity":    {"GPUs"},
	"RenameObject":    {"Receipt"},
	"ModifyInstance":  {"GPUs"},
	"MetadataOptions": {"Six"},
	"RegisterImage":   {"Copy"},
	"DeregisterImage": {"Recycle"},
	"BlockMapping":    {"Encrypted"},
	"ImportTask":      {"More", "Pull"},
	"Image":           {"Deprecated", "Disabled", "Protection", "ProtectedUntil", "CopyOf", "Publisher", "TPM", "Variables"},
	"VPC":             {"NoDNS", "Metrics", "Tenancy", "Blocks", "Online", "DHCP", "Six"},
	"Subnet":          {"PublicOnLaunch", "Six", "SixOnCreate", "NameA", "NameAAAA", "NamedByID", "Bridge", "DNS64", "SixOnly"},
	"Settings":        {"ZoneCount"},
	"SecurityGroup":   {"Ruled"},
	"Interface":       {"Secondary", "Description", "AnySource", "Kept", "Attachment", "Attached", "Device", "PublicOnStart", "State", "Forced", "Prefixes", "Permissions", "Six", "SixPrefixes", "PrimarySix", "Manager"},

	"LaunchInstances": {"Existing", "Lent", "SpotRequests", "Fleet", "Restored"},
	"Certificate":     {"RetryAfter"},
	"HostedZone":      {"DelegationSet", "Authorized"},
	"RecordSet":       {"Weight", "Failover", "Region", "HealthCheck", "AliasZone", "AliasTarget"},

	"StartInstance": {"Lent", "CapacityReservation"},

	"Attachment":   {"Generation", "Grows"},
	"DetachVolume": {"Instance"},
	"ModifyVolume": {"Multi", "Requested"},

	"Volume":         {"Modification", "AutoEnableIO", "Key", "Move", "Moves", "Fast", "Multi", "Others", "Shares", "RecycledBy", "KeyName", "Requested"},
	"Snapshot":       {"Key", "Public", "Users", "Lock", "Recoded", "Set", "Fast", "RecycledBy", "AfterShutdown", "KeyName"},
	"Crypt":          {"KeyAlias"},
	"DeleteSnapshot": {"Now", "Recycle"},
	"DeleteVolume":   {"Recycle"},
	"Cluster":        {"Level", "Era", "Restored"},
	"Member":         {"Drained", "Instances"},

	"ObjectHead":       {"Version", "Null", "Marker", "Class", "Owner", "Restored"},
	"Object":           {"Lock", "Crypt", "Grants", "Replication", "Imported"},
	"PutObject":        {"Limits"},
	"PutPart":          {"Limits"},
	"Upload":           {"Class", "Lock", "Crypt", "Owner", "Grants"},
	"Part":             {"Salt", "Sent"},
	"DeleteObjects":    {"Version", "Null", "Replication", "Modified"},
	"Spreading":        {"Mirrored", "To"},
	"DeleteVersions":   {"Bypass"},
	"SettleReplica":    {"Told"},
	"SetObjectTags":    {"Version"},
	"SettlePartitions": {"Node"},
	"Placing":          {"Sizes", "Replaced"},
	"OpenGate":         {"Versioning", "Lock"},
	"CreateBucket":     {"Versioning", "Lock", "Access", "Block"},
}

func fillByName(v reflect.Value, name string) {
	h := fnv.New32a()
	h.Write([]byte(name)) // never fails
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); !f.Anonymous && !slices.Contains(added[v.Type().Name()], f.Name) {
				fillByName(v.Field(i), f.Name)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillByName(v.Elem(), name)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillByName(v.Index(0), name)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{name: name}))
	case reflect.Array:
		for i := range v.Len() {
			fillByName(v.Index(i), name)
		}
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(name)
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(int64(h.Sum32()>>8) + 1)
	case reflect.Uint8:
		v.SetUint(uint64(h.Sum32()%200) + 1)
	case reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(h.Sum32()>>17) + 1)
	default:
		panic("fsm: no example for a " + v.Type().String())
	}
}
