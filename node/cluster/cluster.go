// Package cluster forms a cluster and manages its membership: certificates, join tokens, the signed settings bundle,
// the protocol between a joiner and a member, and changes of membership. It holds no state of its own: its decisions
// are commands of the control group.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"hive/fsm"
)

// Capabilities of a node: the services that it runs.
const (
	CapAPI  = "api"  // the AWS front door for all services on :9999
	CapS3   = "s3"   // keeps shards, answers S3 on :9002
	CapEC2  = "ec2"  // runs instances, answers EC2 on :9001
	CapEBS  = "ebs"  // keeps replicas of volumes' logs
	CapVPC  = "vpc"  // connects instances to VPCs
	CapNATS = "nats" // publishes events
)

// AllCaps are the default capabilities of a node.
var AllCaps = []string{CapAPI, CapEC2, CapS3, CapEBS, CapVPC, CapNATS}

// MaxClockSkew is the largest accepted difference between the clocks of a joiner and a member.
const MaxClockSkew = 5 * time.Minute

// Group gives access to the control group.
type Group interface {
	Propose(ctx context.Context, cmd fsm.Command) error
	ReadIndex(ctx context.Context) error
	View(fn func(*fsm.View) error) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Sealer encrypts secrets in replicated records. The context identifies the record.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// Seal contexts of the secrets in the cluster's record.
const (
	sealCAKey   = fsm.SealedCAKey
	sealSigning = fsm.SealedSigningKey
	sealGossip  = fsm.SealedGossipKey
)

const gossipKeySize = 32

// ErrBadInput means that an operator gave an invalid value.
var ErrBadInput = errors.New("invalid input")

var (
	nodeName   = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	regionName = regexp.MustCompile(`^[a-z]{2,}(-[a-z]+)+-\d+$`)
)

// NodeID returns the id of the node with the given name.
func NodeID(name string) (fsm.NodeID, error) {
	if !nodeName.MatchString(name) {
		return "", fmt.Errorf("%w: node name %q: expected 1 to 63 lowercase letters, digits and hyphens", ErrBadInput, name)
	}
	return fsm.NodeID("n-" + name), nil
}

// CheckPlace rejects a region or zone that AWS clients would not accept.
func CheckPlace(region, zone string) error {
	if !regionName.MatchString(region) {
		return fmt.Errorf("%w: region %q: expected a name such as ap-southeast-2", ErrBadInput, region)
	}
	letter := strings.TrimPrefix(zone, region)
	if letter == zone || len(letter) != 1 || letter[0] < 'a' || letter[0] > 'z' {
		return fmt.Errorf("%w: availability zone %q: expected the region followed by a letter, such as %sa",
			ErrBadInput, zone, region)
	}
	return nil
}

// CheckCaps rejects unknown capabilities. It returns the sorted list, or all capabilities if caps is empty.
func CheckCaps(caps []string) ([]string, error) {
	if len(caps) == 0 {
		return slices.Clone(AllCaps), nil
	}
	out := slices.Clone(caps)
	slices.Sort(out)
	for _, c := range out {
		if !slices.Contains(AllCaps, c) {
			return nil, fmt.Errorf("%w: capability %q: expected one of %s", ErrBadInput, c, strings.Join(AllCaps, ", "))
		}
	}
	return slices.Compact(out), nil
}
