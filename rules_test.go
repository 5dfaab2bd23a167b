// Package hive_test holds the rules of the house that no compiler checks: who may import whom, and what no file
// says. It never looks at what the program does.
package hive_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// room is a rule for the packages that match: what of this module and what of others they may import. A name that
// ends in /... stands for itself and all below it.
type room struct {
	packages string
	own      string // packages of this module, space separated
	foreign  string // modules of others
	reason   string
}

// everything that is not the standard library and not in a row of its own package is refused. The first row that
// matches counts.
var rooms = []room{
	{"hive/internal/order", "", "",
		"sorts: a leaf that everybody may use"},
	{"hive/internal/supervise", "", "golang.org/x/sync/errgroup",
		"contains the panics of background workers: a leaf that all but the state machine may use"},
	{"hive/awsd/auth/principal", "", "",
		"a leaf: every room names the caller, so it may pull in nothing"},
	{"hive/awsd/auth/policy", "hive/awsd/auth/principal", "",
		"a pure evaluator: same document, same request, same answer, on any node and in any test"},
	{"hive/awsd/auth/session", "hive/awsd/auth/principal", "github.com/fxamacker/cbor/v2",
		"temporary credentials in a token: it is handed the sealer and looks nothing up"},
	{"hive/service/iam/saml", "", "github.com/beevik/etree github.com/russellhaering/goxmldsig/...",
		"proves and reads a provider's assertion: the only place that trusts XML, and it knows no account"},
	{"hive/service/iam/saml/samltest", "", "github.com/beevik/etree github.com/russellhaering/goxmldsig/...",
		"an identity provider for tests"},
	{"hive/service/iam/actions", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/ec2/blockdevice hive/ec2/launchtemplate", "github.com/aws/aws-sdk-go-v2/...",
		"what each operation needs, as data: it decides nothing, and no service needs to know how permissions are asked for"},
	{"hive/service/cloudtrail", "hive/awsd/auth/principal hive/service/iam/actions hive/fsm hive/awsd/protocol hive/internal/tick", "github.com/aws/aws-sdk-go-v2/...",
		"keeps calls as they were answered: it knows no service"},
	{"hive/awsd/auth/awspolicy", "", "",
		"the managed policies of AWS, as data"},
	{"hive/service/iam/draw", "", "",
		"ids and secrets from random bytes: a leaf under all that make them"},
	{"hive/awsd/auth/param", "hive/fsm hive/awsd/protocol", "",
		"checks of parameters, which IAM and STS share: it looks nothing up"},
	{"hive/awsd/auth/idtoken", "hive/fsm", "github.com/go-jose/go-jose/v4/...",
		"keys of identity tokens: IAM makes them, STS signs with them and the front door publishes them, so it knows none of these"},
	{"hive/awsd/auth/access", "hive/fsm hive/awsd/operation hive/awsd/protocol hive/awsd/auth/awspolicy hive/awsd/auth/param hive/awsd/auth/policy hive/awsd/auth/principal hive/awsd/auth/session", "",
		"decides about every request: it needs neither the operations that change users and policies nor the SDK"},
	{"hive/service/sts", "hive/fsm hive/awsd/operation hive/awsd/protocol hive/awsd/auth/access hive/service/iam/draw hive/awsd/auth/idtoken hive/awsd/auth/param hive/awsd/auth/policy hive/awsd/auth/principal hive/service/iam/saml hive/awsd/auth/session",
		"github.com/aws/aws-sdk-go-v2/... github.com/go-jose/go-jose/v4/...",
		"issues sessions of what the state says of users and roles: it changes none of them"},
	{"hive/service/iam", "hive/fsm hive/awsd/api/iamapi hive/awsd/operation hive/awsd/protocol hive/awsd/auth/access hive/awsd/auth/awspolicy hive/service/iam/draw hive/awsd/auth/idtoken hive/awsd/auth/param hive/awsd/auth/policy hive/awsd/auth/principal hive/service/iam/saml",
		"github.com/aws/aws-sdk-go-v2/... github.com/go-jose/go-jose/v4/... github.com/pquerna/otp/... golang.org/x/crypto/...",
		"identity depends on durable facts, never on the server or on another service"},
	{"hive/awsd/protocol", "hive/awsd/auth/principal", "github.com/fxamacker/cbor/v2",
		"the wire knows no resource; the SDK's types reach it by the tables that are handed in"},
	{"hive/awsd/sigv4", "hive/awsd/protocol hive/awsd/auth/principal", "github.com/minio/crc64nvme github.com/cespare/xxhash/v2 github.com/zeebo/xxh3",
		"signatures need neither keys' storage nor the services"},
	{"hive/awsd/gen", "", "golang.org/x/tools/...",
		"a tool of the source's build, not of the program's"},
	{"hive/internal/metrics", "", "",
		"counts for any room: the numbers are handed in"},
	{"hive/internal/trace", "", "",
		"spans of any room's steps: a context carries them"},
	{"hive/awsd", "hive/awsd/auth/access hive/awsd/auth/idtoken hive/awsd/auth/principal hive/awsd/protocol hive/awsd/sigv4 hive/internal/metrics hive/internal/trace hive/internal/pagetoken hive/internal/seal", "golang.org/x/sync/errgroup golang.org/x/time/rate",
		"one server for every service: it is handed them as tables and knows none"},
	{"hive/awsd/operation", "hive/fsm hive/awsd/protocol hive/awsd/auth/principal", "",
		"the steps that operations share: it knows no service and no resource"},
	{"hive/awsd/catalogue/cataloguetest", "hive/awsd/catalogue hive/awsd/protocol", "github.com/fxamacker/cbor/v2",
		"for tests of the rooms that answer errors"},
	{"hive/awsd/...", "hive/awsd/protocol hive/awsd/auth/principal", "github.com/aws/aws-sdk-go-v2/...",
		"generated tables over the SDK's types, and nothing else"},
	{"hive/service/events/natsd", "", "github.com/nats-io/...",
		"the embedded server: tenants and routes are handed in"},
	{"hive/service/events/pattern", "", "",
		"pure: what an event pattern means"},
	{"hive/service/events", "hive/service/events/... hive/fsm hive/internal/tick", "github.com/nats-io/...",
		"reads committed state and tells of it: nothing may need it"},
	{"hive/s3/accesslog", "hive/fsm hive/awsd/protocol hive/awsd/auth/principal hive/internal/tick", "",
		"lines about answered requests: where they are stored is handed in"},
	{"hive/s3/columnar", "", "github.com/klauspost/compress/s2",
		"writes Parquet and ORC: it knows columns and nothing of S3"},
	{"hive/s3/multimd5", "", "golang.org/x/sys/cpu",
		"hashes several messages at once: it knows nothing of S3"},
	{"hive/s3/replicate", "hive/s3 hive/fsm hive/awsd/api/s3api hive/awsd/auth/principal", "github.com/aws/aws-sdk-go-v2/...",
		"sends what S3 has decided to copy: the roles and the destinations are handed in"},
	{"hive/s3/batch", "hive/s3 hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/auth/principal hive/internal/tick", "github.com/aws/aws-sdk-go-v2/... github.com/minio/...",
		"jobs are calls of S3's operations, which are handed in: it stores no object itself"},
	{"hive/s3/notify", "hive/fsm", "github.com/nats-io/...",
		"follows the notices of changes and tells the targets that are handed in: it parses no configuration"},
	{"hive/s3", "hive/s3/accesslog hive/s3/columnar hive/s3/multimd5 hive/s3/notify hive/internal/fastaes hive/internal/tick hive/awsd/auth/access hive/awsd/auth/policy hive/awsd/auth/principal hive/fsm hive/shard hive/awsd/protocol hive/awsd/operation hive/awsd/api/s3api hive/awsd/api/s3controlapi hive/internal/seal",
		"github.com/aws/aws-sdk-go-v2/... github.com/minio/... github.com/cespare/xxhash/v2 github.com/zeebo/xxh3",
		"a service means operations; it neither serves HTTP nor knows Raft"},
	{"hive/ebs/ebstest", "hive/fsm hive/shard hive/ebs hive/ebs/... hive/internal/vfs hive/fsm/fsmtest", "github.com/hashicorp/raft golang.org/x/...",
		"nodes of volumes in one process, for tests and benchmarks"},
	{"hive/net/nettest", "hive/fsm hive/net/... hive/fsm/fsmtest", "github.com/vishvananda/... golang.org/x/...",
		"guests and networks of tests"},
	{"hive/ebs/nbd/...", "hive/ebs/nbd", "github.com/pojntfx/go-nbd/pkg/protocol golang.org/x/sys/...",
		"a protocol over block devices: it knows no volume"},
	{"hive/ebs/qlog", "hive/fsm hive/internal/crc32c hive/internal/vfs", "golang.org/x/sys/...",
		"a log and its copies: what the records mean is the engine's"},
	{"hive/ebs/...", "hive/fsm hive/ebs/... hive/internal/carry hive/internal/fastaes hive/internal/metrics hive/internal/tick hive/internal/vfs", "golang.org/x/...",
		"volumes over a log and blobs; the blob layer and the groups are handed in"},
	{"hive/ec2/blockdevice", "hive/fsm", "github.com/aws/aws-sdk-go-v2/...",
		"pure: the volumes of a launch, for the service that makes them and for the authorizer"},
	{"hive/service/route53", "hive/awsd/operation hive/awsd/protocol hive/awsd/api/route53api hive/fsm hive/awsd/auth/principal", "github.com/aws/aws-sdk-go-v2/... github.com/miekg/dns",
		"hosted zones as records: the name servers in the VPCs read them by themselves"},
	{"hive/ec2/launchtemplate", "hive/fsm hive/ec2/base", "github.com/aws/aws-sdk-go-v2/...",
		"joins a launch with its template, for the service that launches and for the authorizer"},
	{"hive/ec2/base", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/ec2api", "github.com/aws/aws-sdk-go-v2/...",
		"the parts that operations of EC2 share: it has no operation and reads no record"},
	{"hive/ec2/ec2test", "hive/fsm hive/awsd hive/awsd/... hive/service/iam/... hive/fsm/fsmtest", "github.com/aws/...",
		"a cluster's state and real clients for the tests of EC2's operations"},
	{"hive/ec2/network", "hive/ec2/base hive/awsd/auth/policy hive/awsd/auth/principal hive/fsm hive/awsd/operation", "github.com/aws/aws-sdk-go-v2/...",
		"the operations of VPC: ec2 builds on it, so it reads about instances in the state"},
	{"hive/ec2", "hive/ec2/base hive/ec2/network hive/ec2/blockdevice hive/ec2/launchtemplate hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/ec2api hive/awsd/api/ebsapi hive/awsd/api/instanceconnectapi hive/internal/uefivars hive/internal/gpt hive/internal/tick",
		"github.com/aws/aws-sdk-go-v2/... golang.org/x/crypto/...",
		"a service means operations: it records what is wanted and touches no guest, block or network"},
	{"hive/service/ssm", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/ssmapi", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: parameters are records, and other services read them there"},
	{"hive/service/cloudwatch/points", "hive/fsm hive/internal/boltfile hive/internal/tick", "go.etcd.io/bbolt/... github.com/fxamacker/cbor/v2",
		"data points outside of Raft: it knows neither operations nor what is measured"},
	{"hive/service/cloudwatch", "hive/service/cloudwatch/points hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/cloudwatchapi hive/internal/tick", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: what is measured, and what an alarm does, is handed in"},
	{"hive/service/autoscaling", "hive/ec2/launchtemplate hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/autoscalingapi hive/internal/cron hive/internal/tick", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: instances are launched and terminated by EC2, which is handed in"},
	{"hive/service/dlm", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/dlmapi hive/internal/cron hive/internal/tick", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: snapshots are taken and deleted by EC2, which is handed in"},
	{"hive/service/rbin", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/rbinapi", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: rules are records, and the state machine applies them"},
	{"hive/service/elb", "hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/elbapi hive/internal/tick hive/internal/order", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: the interfaces of load balancers are EC2's, which is handed in, and packets are the nodes' business"},
	{"hive/service/kms", "hive/awsd/auth/policy hive/awsd/auth/principal hive/fsm hive/awsd/protocol hive/awsd/operation hive/awsd/api/kmsapi hive/service/kms/keystore hive/internal/tick", "github.com/aws/aws-sdk-go-v2/...",
		"a service means operations: the key store holds the keys"},
	{"hive/vm/image", "", "golang.org/x/sys/...",
		"disk files and qemu-img: cmd uses it without a node"},
	{"hive/vm/cgroup", "", "golang.org/x/sys/...",
		"limits for a process on this host: it knows no record, and the doctor asks it without a node"},
	{"hive/vm/...", "hive/fsm hive/vm/... hive/internal/carry hive/internal/tick hive/internal/uefivars", "golang.org/x/sys/...",
		"the node's agent: records and QEMU; volumes and networks are handed in"},
	{"hive/net/vpc", "hive/fsm", "",
		"pure: the same state gives the same network on any node and in any test"},
	{"hive/net/bgp", "", "github.com/osrg/gobgp/v4/pkg/packet/bgp golang.org/x/sys/...",
		"announces addresses that it is handed: it knows no record and no link"},
	{"hive/net/imds", "hive/fsm hive/net/vpc", "golang.org/x/sys/...",
		"the metadata service reads records and never the network"},
	{"hive/net/...", "hive/fsm hive/net/... hive/internal/tick", "github.com/vishvananda/... github.com/google/nftables/... github.com/mdlayher/netlink github.com/mdlayher/genetlink github.com/insomniacslk/dhcp/... github.com/miekg/dns github.com/beevik/ntp golang.org/x/... golang.zx2c4.com/wireguard/...",
		"what the kernel is told: nobody else opens a netlink socket"},
	{"hive/fsm/gen", "", "",
		"a tool of the source's build: it reads package fsm as text"},
	{"hive/fsm", "hive/internal/boltfile", "go.etcd.io/bbolt/... github.com/hashicorp/raft github.com/fxamacker/cbor/v2",
		"the one truth must be a pure function of the log: nothing of ours but the reader of its file may reach it, so nothing can surprise it"},
	{"hive/raftnode", "hive/fsm hive/internal/boltfile hive/internal/stack hive/internal/tick hive/internal/vfs",
		"github.com/hashicorp/... go.etcd.io/bbolt/... github.com/fxamacker/cbor/v2 github.com/klauspost/compress/s2",
		"a Raft group carries commands and knows no service"},
	{"hive/gossip/...", "hive/fsm hive/internal/quiet hive/internal/tick", "github.com/hashicorp/... github.com/fxamacker/cbor/v2 golang.org/x/net/... github.com/miekg/dns",
		"gossip says who seems alive; it must not be able to decide anything"},
	{"hive/shard", "hive/fsm hive/internal/boltfile hive/internal/crc32c hive/internal/stack hive/internal/tick hive/internal/vfs",
		"github.com/klauspost/reedsolomon go.etcd.io/bbolt/... golang.org/x/sync/... golang.org/x/sys/...",
		"the blob layer serves any service and knows none"},
	{"hive/node", "hive/...", "...",
		"all wiring in one place, importable, so that tests start the same node as the program"},
	{"hive/internal/stack", "", "",
		"a favour to the runtime, for goroutines of any room"},
	{"hive/internal/vfs", "hive/internal/stack", "golang.org/x/sys/...",
		"the file-system seam lies below everything"},
	{"hive/internal/boltfile", "hive/internal/vfs", "go.etcd.io/bbolt/...",
		"a seam below the stores"},
	{"hive/internal/quiet", "hive/internal/tick", "golang.org/x/sys/...",
		"sockets and processors of any idle process"},
	{"hive/internal/clock", "", "",
		"computes the cluster time from readings that are handed in"},
	{"hive/internal/cron", "", "",
		"pure: the next moment of a recurrence"},
	{"hive/internal/tick", "", "golang.org/x/sys/...",
		"a moment for loops of any room"},
	{"hive/internal/fastaes", "", "golang.org/x/sys/cpu golang.org/x/crypto/xts",
		"modes of AES for bulk data: it is handed keys and bytes"},
	{"hive/internal/crc32c", "", "golang.org/x/sys/cpu",
		"a checksum for bulk data: it is handed bytes"},
	{"hive/internal/seal", "", "",
		"a cipher and its key"},
	{"hive/service/kms/keystore", "hive/fsm hive/internal/seal", "",
		"keys of data at rest for any service: it encrypts no data and knows no service"},
	{"hive/node/lease", "hive/fsm hive/net/dataplane", "golang.org/x/sys/...",
		"the leases of guests, for the daemon and for a process without Raft"},
	{"hive/internal/carry", "", "",
		"bytes between two connections, for any room"},
	{"hive/internal/pagetoken", "", "",
		"tokens of any service: it is handed the sealer"},
	{"hive/node/admin", "hive/fsm hive/internal/metrics", "",
		"types that cross a socket, and their client: cmd may import it without the daemon"},
	{"hive/internal/words", "", "",
		"numbers in sentences, for any room that tells people something"},
	{"hive/node/diagnosis", "hive/fsm hive/node/admin hive/node/cluster hive/internal/words", "",
		"pure: the problems that a status shows, for commands and for the console"},
	{"hive/node/console/gen", "hive/awsd hive/awsd/... hive/fsm hive/node/admin hive/node/diagnosis hive/node", "",
		"a tool of the source's build: it tells the browser's program the types of the operations"},
	{"hive/node/console", "hive/awsd/protocol hive/service/iam hive/awsd/auth/access hive/awsd/auth/policy hive/awsd/auth/principal hive/awsd/auth/session", "github.com/coder/websocket",
		"pages and the way to them: what they ask is handed in, so it can do nothing that its user cannot"},
	{"hive/node/admin/socket", "hive/fsm hive/node/admin hive/internal/carry hive/node/diagnosis hive/node/operator", "",
		"HTTP over package operator and nothing else, so that another door can do the same"},
	{"hive/node/operator/operatortest", "hive/fsm hive/service/iam hive/service/iam/... hive/internal/...", "github.com/aws/aws-sdk-go-v2/...",
		"a cluster without Raft for the tests of operators and of their doors"},
	{"hive/node/operator", "hive/fsm hive/service/iam hive/awsd/auth/policy hive/awsd/auth/principal hive/service/cloudtrail hive/node/admin hive/node/cluster", "github.com/aws/aws-sdk-go-v2/...",
		"answers operators by any door: groups, services and other nodes are handed in as interfaces, so it needs no cluster to be tested"},
	{"hive/node/cluster", "hive/fsm hive/internal/seal hive/internal/tick", "github.com/gowebpki/jcs github.com/fxamacker/cbor/v2 golang.org/x/crypto/ocsp",
		"tokens, certificates and the settings bundle are computed without a network"},
	{"hive/node/peer", "hive/fsm hive/internal/fastaes hive/internal/quiet", "",
		"the cluster port carries connections for rooms that it does not know"},
	{"hive/fsm/fsmtest", "hive/fsm", "github.com/hashicorp/raft",
		"a machine without Raft for unit tests"},
	{"hive/node/testcluster", "hive/awsd hive/node hive/node/admin hive/node/backup", "",
		"starts whole nodes for tests, as the program does"},
	{"hive/internal/uefivars", "", "",
		"formats of UEFI variables, for the command, the service and the agent alike"},
	{"hive/internal/textfile", "", "golang.org/x/text/...",
		"encodings of the files that users hand in: a leaf that everybody may use"},
	{"hive/internal/gpt", "", "",
		"a look at a disk's first sectors, for the command and the service alike"},
	{"hive/internal/awscall", "", "github.com/aws/aws-sdk-go-v2/aws/...",
		"signed AWS requests for commands, without the SDK's clients"},
	{"hive/node/doctor", "hive/net/dataplane hive/vm/cgroup hive/vm/qemu hive/vm/swtpm hive/vm/vfio", "golang.org/x/sys/...",
		"looks at this host as the agents for instances do, without a node: cmd uses it before there is one"},
	{"hive/node/backup", "hive/fsm hive/node/cluster hive/internal/seal", "filippo.io/age github.com/aws/aws-sdk-go-v2/aws/...",
		"an archive of states: it is handed what it writes, and hands back what it reads"},
	{"hive/cmd/hive", "hive/node/backup hive/node/diagnosis hive/internal/words hive/node/doctor hive/node hive/node/admin hive/internal/metrics hive/node/cluster hive/internal/awscall hive/internal/gpt hive/internal/quiet hive/vm/cgroup hive/vm/image hive/vm/jail hive/vm/qemu hive/internal/uefivars hive/fsm",
		"github.com/urfave/cli/v2 github.com/schollz/progressbar/v3 golang.org/x/sys/... golang.org/x/term golang.org/x/sync/...",
		"commands ask the daemon over its socket or start it; they wire nothing themselves"},
	{"hive/test/bench", "hive/node/admin hive/internal/fastaes hive/test/... hive/ebs/...", "github.com/aws/... golang.org/x/...",
		"measures the program, and the NBD server alone beside other servers"},
	{"hive/test/bench/bulk", "hive/fsm", "github.com/hashicorp/raft github.com/hashicorp/raft-boltdb/v2",
		"records millions of objects by the state machine, because requests would take hours"},
	{"hive/test/apidoc", "hive/awsd hive/awsd/protocol hive/awsd/operation hive/service/iam/actions hive/node", "",
		"writes docs/api.md from the tables that the program answers by"},
	{"hive/test/sim", "hive/ec2 hive/ec2/ec2test hive/fsm hive/awsd/auth/principal hive/fsm/fsmtest", "github.com/aws/...",
		"clusters larger than any machine here: EC2's operations and the state machine, without nodes"},
	{"hive/test/compat", "hive/test/...", "github.com/aws/...",
		"scenarios as data and the clients that run them; in its tests also against the services in one process"},
	{"hive/test/cgroupguest", "hive/vm/cgroup", "golang.org/x/sys/...",
		"puts processes into cgroups where a kernel allows it: a host of tests may not"},
	{"hive/test/...", "hive/node/admin hive/test/...", "github.com/aws/... github.com/anishathalye/porcupine golang.org/x/sync/errgroup golang.org/x/crypto/...",
		"whole-system tests drive the built program: what they import of it they cannot prove"},
}

// leaves may be imported without a mention in a row.
var leaves = []string{"hive/internal/order", "hive/internal/supervise", "hive/internal/textfile"}

// foreignInTests are modules that only tests may import, anywhere.
var foreignInTests = []string{
	"github.com/anishathalye/porcupine", "pgregory.net/rapid", "github.com/rogpeppe/go-internal/...", "github.com/hashicorp/raft",
	"github.com/aws/smithy-go/...", "github.com/coreos/go-oidc/v3/oidc", "github.com/beevik/etree",
}

// ownInTests are packages of this module that tests may import besides their room's.
var ownInTests = []string{"hive/fsm/fsmtest", "hive/node/testcluster", "hive/internal/vfs", "hive/internal/seal", "hive/service/kms/keystore", "hive/fsm", "hive/awsd", "hive/awsd/...", "hive/service/iam", "hive/service/iam/...", "hive/shard",
	"hive/ebs/ebstest", "hive/ebs/nbd/nbdtest", "hive/net/nettest", "hive/ec2/ec2test"}

// refused in the program: imports (with all below them) that its packages may not have, and why.
var refused = []struct{ name, in, reason string }{
	{"text/template", "hive/...", "calls methods by name, which keeps all of the SDK's clients in the linked program"},
	{"html/template", "hive/...", "is text/template below"},
	{"math/rand", "hive/fsm", "Apply must give the same on every node"},
	{"math/rand/v2", "hive/fsm", "Apply must give the same on every node"},
	{"crypto/rand", "hive/fsm", "Apply must give the same on every node"},
	{"hive/internal/supervise", "hive/fsm", "a node that skipped an entry would diverge from the others"},
	{"hive/internal/supervise", "hive/raftnode", "applying the log is fail-stop"},
	{"os/exec", "hive/fsm", "Apply has no side effects"},
	{"net", "hive/fsm", "Apply has no side effects"},
	{"net/http", "hive/fsm", "Apply has no side effects"},
	{"os/exec", "hive/shard", "files are its only effect"},
	{"github.com/stretchr/testify/...", "hive/...", "the testing package is enough"},
}

// listed is what `go list -json` says of one package.
type listed struct {
	ImportPath, Dir                    string
	Imports, TestImports, XTestImports []string
	GoFiles, TestGoFiles, XTestGoFiles []string
	Error                              *struct{ Err string }
}

func packages(t *testing.T) []listed {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Dir,Imports,TestImports,XTestImports,GoFiles,TestGoFiles,XTestGoFiles,Error", "./...")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []listed
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if p.Error != nil && len(p.GoFiles)+len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue // a directory whose files are all excluded holds nothing to check
		}
		all = append(all, p)
	}
}

// matches says whether name is pattern, or lies below a pattern that ends in /... .
func matches(pattern, name string) bool {
	if pattern == "..." {
		return true
	}
	base, below := strings.CutSuffix(pattern, "/...")
	return name == base || below && strings.HasPrefix(name, base+"/")
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, name) })
}

func isOwn(name string) bool { return name == "hive" || strings.HasPrefix(name, "hive/") }
func isStandard(name string) bool {
	return !strings.Contains(strings.Split(name, "/")[0], ".") && !isOwn(name)
}

func roomOf(name string) (room, bool) {
	for _, r := range rooms {
		if matches(r.packages, name) {
			return r, true
		}
	}
	return room{}, false
}

func TestEveryPackageImportsOnlyWhatItsRoomMay(t *testing.T) {
	for _, p := range packages(t) {
		if p.ImportPath == "hive" {
			continue
		}
		r, ok := roomOf(p.ImportPath)
		if !ok {
			t.Errorf("%s has no row in rooms: say what it may import, and why (and in DESIGN.md)", p.ImportPath)
			continue
		}
		own, foreign := strings.Fields(r.own), strings.Fields(r.foreign)
		check := func(names, own, foreign []string, what string) {
			for _, name := range names {
				allowed := isStandard(name) || name == "C"
				if isOwn(name) {
					allowed = name == p.ImportPath || slices.Contains(leaves, name) || matchesAny(own, name)
				} else if !allowed {
					allowed = matchesAny(foreign, name)
				}
				if !allowed {
					t.Errorf("%s%s imports %s: %s", p.ImportPath, what, name, r.reason)
				}
			}
		}
		check(p.Imports, own, foreign, "")
		tests := append(slices.Clone(p.TestImports), p.XTestImports...)
		check(tests, append(own, append(testRooms(p.ImportPath), ownInTests...)...), append(foreign, testForeign(p.ImportPath)...), " (tests)")
	}
}

// testForeign is what the tests of a package may import of others besides their room's.
func testForeign(name string) []string {
	more := slices.Clone(foreignInTests)
	if strings.HasPrefix(name, "hive/awsd") || name == "hive/s3" || name == "hive/service/ssm" || name == "hive/service/cloudwatch" || name == "hive/service/kms" || name == "hive/service/iam" {
		more = append(more, "github.com/aws/...") // the real client proves the wire
	}
	return more
}

// testRooms is what the tests of a package may import of this module besides their room's: the wire's tests prove it
// over the generated tables, the cluster port's use real certificates.
func testRooms(name string) []string {
	switch {
	case name == "hive/service/iam/actions":
		return []string{"hive/service/autoscaling", "hive/service/cloudwatch", "hive/service/dlm", "hive/ec2", "hive/service/elb", "hive/node", "hive/service/kms", "hive/service/rbin", "hive/service/route53", "hive/s3", "hive/service/ssm"} // that every operation which is answered has its row
	case name == "hive/service/dlm", name == "hive/service/elb":
		return []string{"hive/ec2"} // policies that really take snapshots, load balancers whose interfaces are real
	case name == "hive/service/autoscaling":
		return []string{"hive/ec2", "hive/service/elb", "hive/service/iam"} // groups that really launch, for load balancers, with real roles
	case strings.HasPrefix(name, "hive/awsd"):
		return []string{"hive/awsd/...", "hive/service/iam/..."}
	case strings.HasPrefix(name, "hive/internal/"):
		return []string{"hive/internal/..."}
	case name == "hive/test/compat":
		return []string{"hive/awsd/...", "hive/service/iam/...", "hive/s3", "hive/ec2", "hive/service/elb", "hive/service/route53", "hive/net/vpc", "hive/internal/seal"} // the front door in this process
	}
	return nil
}

func TestNoPackageImportsWhatIsRefused(t *testing.T) {
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath, "hive/test") || p.ImportPath == "hive/awsd/gen" || p.ImportPath == "hive/node/testcluster" {
			continue // not in the program
		}
		for _, r := range refused {
			if matches(r.in, p.ImportPath) && slices.ContainsFunc(p.Imports, func(name string) bool { return matches(r.name, name) }) {
				t.Errorf("%s imports %s: %s", p.ImportPath, r.name, r.reason)
			}
		}
	}
}
