package actions

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
)

// byPath appends resources whose ids may follow a path, as in /hostedzone/Z123: TYPE.path(Member).
func byPath(t *targets, e *env, dst []Target) []Target {
	ids := t.args[0].values(e, "")
	for _, id := range ids {
		dst = append(dst, t.Kind.named(e, LastOf(id)))
	}
	return t.orAny(e, dst, len(ids))
}

func (r *Request) HostedZone(id *string) Target {
	return r.needs.kind("route53", "hostedzone").named(r.env, LastOf(aws.ToString(id)))
}

func changeRecordSets(r *Request, in *route53.ChangeResourceRecordSetsInput) {
	var keys []Fact
	for _, c := range ValueOf(in.ChangeBatch).Changes {
		set := ValueOf(c.ResourceRecordSet)
		keys = append(keys, RecordChange(string(c.Action), string(set.Type), aws.ToString(set.Name))...)
	}
	r.Need(r.HostedZone(in.HostedZoneId), keys)
}

func RecordChange(action, kind, name string) []Fact {
	const prefix = "route53:changeresourcerecordsets"
	return []Fact{
		{prefix + "actions", action}, {prefix + "recordtypes", kind},
		{prefix + "normalizedrecordnames", NormalizedName(name)},
	}
}

// NormalizedName returns a record's name as policies have it: in lower case, without the trailing dot, and with octal
// escapes for exactly those characters that are not letters, digits, hyphens, underscores or separating dots.
func NormalizedName(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	var out strings.Builder
	for i := 0; i < len(name); i++ {
		c, separator := name[i], name[i] == '.'
		if c == '\\' && i+3 < len(name) {
			if n, err := strconv.ParseUint(name[i+1:i+4], 8, 8); err == nil {
				c, i = byte(n), i+3
			}
		}
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if separator || c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_' {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, `\%03o`, c)
		}
	}
	return out.String()
}

func zoneVPC(vpc *types.VPC) []Fact {
	if vpc == nil {
		return nil
	}
	return Key("route53:vpcs", "VPCId="+aws.ToString(vpc.VPCId)+",VPCRegion="+string(vpc.VPCRegion))
}

// needWithVPC adds the operation's action, and that Route 53 may look the VPC up for the caller.
func (r *Request) needWithVPC(x Target, vpc *types.VPC) {
	r.Need(x, zoneVPC(vpc))
	if vpc != nil {
		r.NeedAction("ec2:DescribeVpcs", Everything)
	}
}

func createZone(r *Request, in *route53.CreateHostedZoneInput) { r.needWithVPC(Everything, in.VPC) }

func associateZone(r *Request, in *route53.AssociateVPCWithHostedZoneInput) {
	r.needWithVPC(r.HostedZone(in.HostedZoneId), in.VPC)
}

func disassociateZone(r *Request, in *route53.DisassociateVPCFromHostedZoneInput) {
	r.Need(r.HostedZone(in.HostedZoneId), zoneVPC(in.VPC))
}

func listZonesOfVPC(r *Request, in *route53.ListHostedZonesByVPCInput) {
	r.needWithVPC(Everything, &types.VPC{VPCId: in.VPCId, VPCRegion: in.VPCRegion})
}

func authorizeVPC(r *Request, in *route53.CreateVPCAssociationAuthorizationInput) {
	r.Need(r.HostedZone(in.HostedZoneId), zoneVPC(in.VPC))
}

func deauthorizeVPC(r *Request, in *route53.DeleteVPCAssociationAuthorizationInput) {
	r.Need(r.HostedZone(in.HostedZoneId), zoneVPC(in.VPC))
}
