package actions

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"hive/awsd/protocol"
	"hive/fsm"
)

// Request is a request whose needs a rule in Go works out: the rule calls need for each.
type Request struct {
	*env
	Action string   // of the operation: "ec2:RunInstances"
	Zones  []string // of the Auto Scaling group whose launches are checked
	out    []protocol.Access
}

// Rule is the Go function of an operation. Its row says "go", followed by the actions that the rule may need where they are others
// than the operation's own.
type Rule struct {
	in  reflect.Type // the input struct
	run func(r *Request, in any)
}

// RuleOf returns the rule of the operation with an input type.
func RuleOf[In any](run func(*Request, *In)) Rule {
	return Rule{reflect.TypeFor[In](), func(r *Request, in any) { run(r, in.(*In)) }}
}

// rules has the rules by signing name and operation.
var rules = map[string]Rule{
	"ebs StartSnapshot":                              RuleOf(startSnapshot),
	"ec2 AcceptVpcPeeringConnection":                 RuleOf(acceptPeering),
	"ec2 AssociateIamInstanceProfile":                RuleOf(associateProfile),
	"ec2 AuthorizeSecurityGroupIngress":              RuleOf(authorizeIngress),
	"ec2 CancelImportTask":                           RuleOf(cancelImportTask),
	"ec2 CopySnapshot":                               RuleOf(copySnapshot),
	"ec2 CreateFleet":                                RuleOf(createFleet),
	"ec2 CreateFlowLogs":                             RuleOf(createFlowLogs),
	"ec2 CreateImage":                                RuleOf(createImage),
	"ec2 CreateLaunchTemplateVersion":                RuleOf(createTemplateVersion),
	"ec2 CreateNetworkInterface":                     RuleOf(createNetworkInterface),
	"ec2 CreateSecurityGroup":                        RuleOf(createSecurityGroup),
	"ec2 CreateSnapshot":                             RuleOf(createSnapshot),
	"ec2 CreateSnapshots":                            RuleOf(createSnapshots),
	"ec2 CreateTags":                                 RuleOf(createTags),
	"ec2 CreateVolume":                               RuleOf(createVolume),
	"ec2 CreateVpcPeeringConnection":                 RuleOf(createPeering),
	"ec2 DeleteKeyPair":                              RuleOf(deleteKeyPair),
	"ec2 DeleteLaunchTemplate":                       RuleOf(deleteTemplate),
	"ec2 DeleteLaunchTemplateVersions":               RuleOf(deleteTemplateVersions),
	"ec2 DeleteSecurityGroup":                        RuleOf(deleteSecurityGroup),
	"ec2 DeleteTags":                                 RuleOf(deleteTags),
	"ec2 DescribeLaunchTemplateVersions":             RuleOf(describeTemplateVersions),
	"ec2 DetachVolume":                               RuleOf(detachVolume),
	"ec2 DisassociateIamInstanceProfile":             RuleOf(disassociateProfile),
	"ec2 ExportImage":                                RuleOf(exportImage),
	"ec2 ImportImage":                                RuleOf(importImage),
	"ec2 ImportSnapshot":                             RuleOf(importSnapshot),
	"ec2 LockSnapshot":                               RuleOf(lockSnapshot),
	"ec2 ModifyImageAttribute":                       RuleOf(modifyImageAttribute),
	"ec2 ModifyLaunchTemplate":                       RuleOf(modifyTemplate),
	"ec2 ModifySnapshotAttribute":                    RuleOf(modifySnapshotAttribute),
	"ec2 ReplaceIamInstanceProfileAssociation":       RuleOf(replaceProfile),
	"ec2 RequestSpotInstances":                       RuleOf(requestSpot),
	"ec2 RevokeSecurityGroupIngress":                 RuleOf(revokeIngress),
	"ec2 RunInstances":                               RuleOf(LaunchInstances),
	"ec2 UnlockSnapshot":                             RuleOf(unlockSnapshot),
	"ec2 UpdateSecurityGroupRuleDescriptionsEgress":  RuleOf(describeEgress),
	"ec2 UpdateSecurityGroupRuleDescriptionsIngress": RuleOf(describeIngress),
	"iam CreateOpenIDConnectProvider":                RuleOf(createOIDCProvider),
	"iam CreateServiceLinkedRole":                    RuleOf(createServiceLinkedRole),
	"iam DeleteServiceSpecificCredential":            RuleOf(deleteServiceCredential),
	"iam GetAccessKeyLastUsed":                       RuleOf(getAccessKeyLastUsed),
	"iam GetServiceLinkedRoleDeletionStatus":         RuleOf(getRoleDeletionStatus),
	"iam ResetServiceSpecificCredential":             RuleOf(resetServiceCredential),
	"iam UpdateGroup":                                RuleOf(updateGroup),
	"iam UpdateServerCertificate":                    RuleOf(updateServerCertificate),
	"iam UpdateServiceSpecificCredential":            RuleOf(updateServiceCredential),
	"iam UpdateUser":                                 RuleOf(updateUser),
	"kms CancelKeyDeletion":                          onKey[kms.CancelKeyDeletionInput](),
	"kms CreateAlias":                                RuleOf(createAlias),
	"kms CreateGrant":                                RuleOf(createGrant),
	"kms CreateKey":                                  RuleOf(createKey),
	"kms Decrypt":                                    RuleOf(decrypt),
	"kms DeleteAlias":                                RuleOf(deleteAlias),
	"kms DeleteImportedKeyMaterial":                  onKey[kms.DeleteImportedKeyMaterialInput](),
	"kms DeriveSharedSecret":                         RuleOf(deriveSharedSecret),
	"kms DescribeKey":                                RuleOf(describeKey),
	"kms DisableKey":                                 RuleOf(disableKey),
	"kms DisableKeyRotation":                         onKey[kms.DisableKeyRotationInput](),
	"kms EnableKey":                                  onKey[kms.EnableKeyInput](),
	"kms EnableKeyRotation":                          RuleOf(enableKeyRotation),
	"kms Encrypt":                                    RuleOf(encrypt),
	"kms GenerateDataKey":                            RuleOf(generateDataKey),
	"kms GenerateDataKeyPair":                        RuleOf(generateKeyPair),
	"kms GenerateDataKeyPairWithoutPlaintext":        RuleOf(generateSealedKeyPair),
	"kms GenerateDataKeyWithoutPlaintext":            RuleOf(generateSealedDataKey),
	"kms GenerateMac":                                RuleOf(generateMAC),
	"kms GetKeyPolicy":                               onKey[kms.GetKeyPolicyInput](),
	"kms GetKeyRotationStatus":                       onKey[kms.GetKeyRotationStatusInput](),
	"kms GetParametersForImport":                     RuleOf(getParametersForImport),
	"kms GetPublicKey":                               RuleOf(getPublicKey),
	"kms ImportKeyMaterial":                          RuleOf(importKeyMaterial),
	"kms ListGrants":                                 RuleOf(listGrants),
	"kms ListKeyPolicies":                            onKey[kms.ListKeyPoliciesInput](),
	"kms ListKeyRotations":                           onKey[kms.ListKeyRotationsInput](),
	"kms ListResourceTags":                           onKey[kms.ListResourceTagsInput](),
	"kms PutKeyPolicy":                               RuleOf(putKeyPolicy),
	"kms ReEncrypt":                                  RuleOf(reEncrypt),
	"kms RetireGrant":                                RuleOf(retireGrant),
	"kms RevokeGrant":                                RuleOf(revokeGrant),
	"kms RotateKeyOnDemand":                          onKey[kms.RotateKeyOnDemandInput](),
	"kms ScheduleKeyDeletion":                        RuleOf(scheduleKeyDeletion),
	"kms Sign":                                       RuleOf(signMessage),
	"kms TagResource":                                RuleOf(tagKey),
	"kms UntagResource":                              RuleOf(untagKey),
	"kms UpdateAlias":                                RuleOf(updateAlias),
	"kms UpdateKeyDescription":                       onKey[kms.UpdateKeyDescriptionInput](),
	"kms Verify":                                     RuleOf(verifySignature),
	"kms VerifyMac":                                  RuleOf(verifyMAC),
	"route53 AssociateVPCWithHostedZone":             RuleOf(associateZone),
	"route53 ChangeResourceRecordSets":               RuleOf(changeRecordSets),
	"route53 CreateHostedZone":                       RuleOf(createZone),
	"route53 CreateVPCAssociationAuthorization":      RuleOf(authorizeVPC),
	"route53 DeleteVPCAssociationAuthorization":      RuleOf(deauthorizeVPC),
	"route53 DisassociateVPCFromHostedZone":          RuleOf(disassociateZone),
	"route53 ListHostedZonesByVPC":                   RuleOf(listZonesOfVPC),
	"s3 CreateAccessPoint":                           RuleOf(createAccessPoint),
	"s3 CreateJob":                                   RuleOf(createJob),
	"s3 DeleteObjects":                               RuleOf(deleteObjects),
	"s3 UpdateObjectEncryption":                      RuleOf(updateObjectEncryption),
	"tagging TagResources":                           RuleOf(tagResources),
	"tagging UntagResources":                         RuleOf(untagResources),
}

// Need adds that the operation's own action is needed on a resource, under condition keys that the request gives.
func (r *Request) Need(x Target, keys ...[]Fact) { r.NeedAction(r.Action, x, keys...) }

// NeedAction adds that an action is needed on a resource.
func (r *Request) NeedAction(action string, x Target, keys ...[]Fact) {
	r.out = append(r.out, protocol.Access{Action: action, Resource: x.ARN, Context: r.context(r.needs.everywhere(action), &x, slices.Concat(keys...))})
}

// NeedNoDeny adds an action that a service does for the caller, unless the caller is explicitly denied it.
func (r *Request) NeedNoDeny(action string, x Target, keys ...[]Fact) {
	r.NeedAction(action, x, keys...)
	r.out[len(r.out)-1].UnlessDenied = true
}

// Everything is the resource *.
var Everything = Target{ARN: "*"}

// AnyEC2 returns the ARN that stands for each resource of a type of EC2: what a request makes, and what it does not name.
func (r *Request) AnyEC2(kind string) Target { return r.needs.kind("ec2", kind).any(r.env) }

// arnOf returns the ARN of a resource of EC2 that the request names, for a condition key; none when it names none.
func (r *Request) arnOf(kind string, id *string) []string {
	if aws.ToString(id) == "" {
		return nil
	}
	return []string{r.needs.kind("ec2", kind).ARNOf(r.Caller.Account, *id)}
}

// EC2 returns a resource of a type of EC2 by its id, or by its name where the type has names. Without an id it is any.
func (r *Request) EC2(kind string, id *string) Target {
	return r.needs.kind("ec2", kind).named(r.env, aws.ToString(id))
}

// NeedEach adds that the operation's action is needed on each resource that the request names.
func (r *Request) NeedEach(kind string, ids []string) {
	for _, id := range ids {
		r.Need(r.EC2(kind, &id))
	}
}

// needTagging adds that ec2:CreateTags is needed on all that is made with tags.
func (r *Request) needTagging(specs []types.TagSpecification) {
	for _, x := range r.madeWithTags(specs) {
		r.NeedAction("ec2:CreateTags", x)
	}
}

// madeWithTags returns the resources that a request makes with tags.
func (e *env) madeWithTags(specs []types.TagSpecification) []Target {
	var out []Target
	for _, spec := range specs {
		if len(spec.Tags) == 0 {
			continue
		}
		x := e.needs.kind("ec2", string(spec.ResourceType)).any(e)
		x.More = append(Key("ec2:createaction", e.Op), requestTags(spec.Tags)...)
		out = append(out, x)
	}
	return out
}

// Key returns a condition key with its values; none without a value.
func Key(name string, values ...string) []Fact {
	out := make([]Fact, len(values))
	for i, v := range values {
		out[i] = Fact{name, v}
	}
	return out
}

// Given returns the values of the members that a request has.
func Given[T any](members ...*T) []string {
	var out []string
	for _, m := range members {
		if m != nil {
			out = append(out, fmt.Sprint(*m))
		}
	}
	return out
}

// Chosen returns the value of an enum that a request sets.
func Chosen[T ~string](value T) []string {
	if value == "" {
		return nil
	}
	return []string{string(value)}
}

// ValueOf returns a struct within a request; an empty one when the request does not have it.
func ValueOf[T any](p *T) T {
	if p == nil {
		var none T
		return none
	}
	return *p
}

// requestTags returns the condition keys of the tags that a request carries.
func requestTags(tags []types.Tag) []Fact {
	var out []Fact
	for _, tag := range tags {
		out = append(out, RequestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	return out
}

// tagsFor returns the condition keys of the tags that a request gives to a type of resource.
func tagsFor(kind string, specs []types.TagSpecification) []Fact {
	var out []Fact
	for _, spec := range specs {
		if string(spec.ResourceType) == kind {
			out = append(out, requestTags(spec.Tags)...)
		}
	}
	return out
}

// instance returns an instance of the account.
func (e *env) instance(id *string) (i fsm.Instance, ok bool) {
	if e.View != nil {
		i, ok = fsm.Instances.Get(e.View, fsm.InstanceID(aws.ToString(id)))
	}
	return i, ok && i.Account == e.Account()
}
