package actions

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/protocol"
	"hive/fsm"
)

// request is a request whose needs a rule in Go works out: the rule calls need for each.
type request struct {
	*env
	action string   // of the operation: "ec2:RunInstances"
	zones  []string // of the Auto Scaling group whose launches are checked
	out    []protocol.Access
}

// rule is the Go function of an operation. Its row says "go", followed by the actions that the rule may need where they are others
// than the operation's own.
type rule struct {
	in  reflect.Type // the input struct
	run func(r *request, in any)
}

func ruleOf[In any](run func(*request, *In)) rule {
	return rule{reflect.TypeFor[In](), func(r *request, in any) { run(r, in.(*In)) }}
}

// rules has the rules by signing name and operation.
var rules = map[string]rule{
	"acm RequestCertificate":                          ruleOf(requestCertificate),
	"autoscaling CreateAutoScalingGroup":              ruleOf(createScalingGroup),
	"autoscaling CreateLaunchConfiguration":           ruleOf(createConfiguration),
	"autoscaling DeletePolicy":                        ruleOf(deleteScalingPolicy),
	"autoscaling ExecutePolicy":                       ruleOf(executeScalingPolicy),
	"autoscaling SetInstanceHealth":                   ruleOf(setInstanceHealth),
	"autoscaling StartInstanceRefresh":                ruleOf(startRefresh),
	"autoscaling TerminateInstanceInAutoScalingGroup": ruleOf(terminateScaled),
	"autoscaling UpdateAutoScalingGroup":              ruleOf(updateScalingGroup),
	"ebs StartSnapshot":                               ruleOf(startSnapshot),
	"ec2 AcceptVpcPeeringConnection":                  ruleOf(acceptPeering),
	"ec2 AssociateIamInstanceProfile":                 ruleOf(associateProfile),
	"ec2 AuthorizeSecurityGroupIngress":               ruleOf(authorizeIngress),
	"ec2 CancelImportTask":                            ruleOf(cancelImportTask),
	"ec2 CopySnapshot":                                ruleOf(copySnapshot),
	"ec2 CreateFleet":                                 ruleOf(createFleet),
	"ec2 CreateFlowLogs":                              ruleOf(createFlowLogs),
	"ec2 CreateImage":                                 ruleOf(createImage),
	"ec2 CreateLaunchTemplateVersion":                 ruleOf(createTemplateVersion),
	"ec2 CreateNetworkInterface":                      ruleOf(createNetworkInterface),
	"ec2 CreateSecurityGroup":                         ruleOf(createSecurityGroup),
	"ec2 CreateSnapshot":                              ruleOf(createSnapshot),
	"ec2 CreateSnapshots":                             ruleOf(createSnapshots),
	"ec2 CreateTags":                                  ruleOf(createTags),
	"ec2 CreateVolume":                                ruleOf(createVolume),
	"ec2 CreateVpcPeeringConnection":                  ruleOf(createPeering),
	"ec2 DeleteKeyPair":                               ruleOf(deleteKeyPair),
	"ec2 DeleteLaunchTemplate":                        ruleOf(deleteTemplate),
	"ec2 DeleteLaunchTemplateVersions":                ruleOf(deleteTemplateVersions),
	"ec2 DeleteSecurityGroup":                         ruleOf(deleteSecurityGroup),
	"ec2 DeleteTags":                                  ruleOf(deleteTags),
	"ec2 DescribeLaunchTemplateVersions":              ruleOf(describeTemplateVersions),
	"ec2 DetachVolume":                                ruleOf(detachVolume),
	"ec2 DisassociateIamInstanceProfile":              ruleOf(disassociateProfile),
	"ec2 ExportImage":                                 ruleOf(exportImage),
	"ec2 ImportImage":                                 ruleOf(importImage),
	"ec2 ImportSnapshot":                              ruleOf(importSnapshot),
	"ec2 LockSnapshot":                                ruleOf(lockSnapshot),
	"ec2 ModifyImageAttribute":                        ruleOf(modifyImageAttribute),
	"ec2 ModifyLaunchTemplate":                        ruleOf(modifyTemplate),
	"ec2 ModifySnapshotAttribute":                     ruleOf(modifySnapshotAttribute),
	"ec2 ReplaceIamInstanceProfileAssociation":        ruleOf(replaceProfile),
	"ec2 RequestSpotInstances":                        ruleOf(requestSpot),
	"ec2 RevokeSecurityGroupIngress":                  ruleOf(revokeIngress),
	"ec2 RunInstances":                                ruleOf(launchInstances),
	"ec2 UnlockSnapshot":                              ruleOf(unlockSnapshot),
	"ec2 UpdateSecurityGroupRuleDescriptionsEgress":   ruleOf(describeEgress),
	"ec2 UpdateSecurityGroupRuleDescriptionsIngress":  ruleOf(describeIngress),
	"elasticloadbalancing CreateListener":             ruleOf(createListener),
	"elasticloadbalancing CreateLoadBalancer":         ruleOf(createLoadBalancer),
	"elasticloadbalancing CreateRule":                 ruleOf(createListenerRule),
	"elasticloadbalancing ModifyListener":             ruleOf(modifyListener),
	"iam CreateOpenIDConnectProvider":                 ruleOf(createOIDCProvider),
	"iam CreateServiceLinkedRole":                     ruleOf(createServiceLinkedRole),
	"iam DeleteServiceSpecificCredential":             ruleOf(deleteServiceCredential),
	"iam GetAccessKeyLastUsed":                        ruleOf(getAccessKeyLastUsed),
	"iam GetServiceLinkedRoleDeletionStatus":          ruleOf(getRoleDeletionStatus),
	"iam ResetServiceSpecificCredential":              ruleOf(resetServiceCredential),
	"iam UpdateGroup":                                 ruleOf(updateGroup),
	"iam UpdateServerCertificate":                     ruleOf(updateServerCertificate),
	"iam UpdateServiceSpecificCredential":             ruleOf(updateServiceCredential),
	"iam UpdateUser":                                  ruleOf(updateUser),
	"kms CancelKeyDeletion":                           onKey[kms.CancelKeyDeletionInput](),
	"kms CreateAlias":                                 ruleOf(createAlias),
	"kms CreateGrant":                                 ruleOf(createGrant),
	"kms CreateKey":                                   ruleOf(createKey),
	"kms Decrypt":                                     ruleOf(decrypt),
	"kms DeleteAlias":                                 ruleOf(deleteAlias),
	"kms DeleteImportedKeyMaterial":                   onKey[kms.DeleteImportedKeyMaterialInput](),
	"kms DeriveSharedSecret":                          ruleOf(deriveSharedSecret),
	"kms DescribeKey":                                 ruleOf(describeKey),
	"kms DisableKey":                                  ruleOf(disableKey),
	"kms DisableKeyRotation":                          onKey[kms.DisableKeyRotationInput](),
	"kms EnableKey":                                   onKey[kms.EnableKeyInput](),
	"kms EnableKeyRotation":                           ruleOf(enableKeyRotation),
	"kms Encrypt":                                     ruleOf(encrypt),
	"kms GenerateDataKey":                             ruleOf(generateDataKey),
	"kms GenerateDataKeyPair":                         ruleOf(generateKeyPair),
	"kms GenerateDataKeyPairWithoutPlaintext":         ruleOf(generateSealedKeyPair),
	"kms GenerateDataKeyWithoutPlaintext":             ruleOf(generateSealedDataKey),
	"kms GenerateMac":                                 ruleOf(generateMAC),
	"kms GetKeyPolicy":                                onKey[kms.GetKeyPolicyInput](),
	"kms GetKeyRotationStatus":                        onKey[kms.GetKeyRotationStatusInput](),
	"kms GetParametersForImport":                      ruleOf(getParametersForImport),
	"kms GetPublicKey":                                ruleOf(getPublicKey),
	"kms ImportKeyMaterial":                           ruleOf(importKeyMaterial),
	"kms ListGrants":                                  ruleOf(listGrants),
	"kms ListKeyPolicies":                             onKey[kms.ListKeyPoliciesInput](),
	"kms ListKeyRotations":                            onKey[kms.ListKeyRotationsInput](),
	"kms ListResourceTags":                            onKey[kms.ListResourceTagsInput](),
	"kms PutKeyPolicy":                                ruleOf(putKeyPolicy),
	"kms ReEncrypt":                                   ruleOf(reEncrypt),
	"kms RetireGrant":                                 ruleOf(retireGrant),
	"kms RevokeGrant":                                 ruleOf(revokeGrant),
	"kms RotateKeyOnDemand":                           onKey[kms.RotateKeyOnDemandInput](),
	"kms ScheduleKeyDeletion":                         ruleOf(scheduleKeyDeletion),
	"kms Sign":                                        ruleOf(signMessage),
	"kms TagResource":                                 ruleOf(tagKey),
	"kms UntagResource":                               ruleOf(untagKey),
	"kms UpdateAlias":                                 ruleOf(updateAlias),
	"kms UpdateKeyDescription":                        onKey[kms.UpdateKeyDescriptionInput](),
	"kms Verify":                                      ruleOf(verifySignature),
	"kms VerifyMac":                                   ruleOf(verifyMAC),
	"logs AssociateKmsKey":                            onLogGroup[cloudwatchlogs.AssociateKmsKeyInput](),
	"logs CreateLogGroup":                             ruleOf(createLogGroup),
	"logs CreateLogStream":                            onLogGroup[cloudwatchlogs.CreateLogStreamInput](),
	"logs DeleteLogGroup":                             onLogGroup[cloudwatchlogs.DeleteLogGroupInput](),
	"logs DeleteLogStream":                            onLogGroup[cloudwatchlogs.DeleteLogStreamInput](),
	"logs DeleteMetricFilter":                         onLogGroup[cloudwatchlogs.DeleteMetricFilterInput](),
	"logs DeleteRetentionPolicy":                      onLogGroup[cloudwatchlogs.DeleteRetentionPolicyInput](),
	"logs DescribeLogGroups":                          onLogGroup[cloudwatchlogs.DescribeLogGroupsInput](),
	"logs DescribeLogStreams":                         onLogGroup[cloudwatchlogs.DescribeLogStreamsInput](),
	"logs DescribeMetricFilters":                      onLogGroup[cloudwatchlogs.DescribeMetricFiltersInput](),
	"logs DisassociateKmsKey":                         onLogGroup[cloudwatchlogs.DisassociateKmsKeyInput](),
	"logs FilterLogEvents":                            onLogGroup[cloudwatchlogs.FilterLogEventsInput](),
	"logs GetLogEvents":                               onLogGroup[cloudwatchlogs.GetLogEventsInput](),
	"logs ListTagsForResource":                        onLogGroup[cloudwatchlogs.ListTagsForResourceInput](),
	"logs ListTagsLogGroup":                           onLogGroup[cloudwatchlogs.ListTagsLogGroupInput](),
	"logs PutLogEvents":                               onLogGroup[cloudwatchlogs.PutLogEventsInput](),
	"logs PutLogGroupDeletionProtection":              onLogGroup[cloudwatchlogs.PutLogGroupDeletionProtectionInput](),
	"logs PutMetricFilter":                            onLogGroup[cloudwatchlogs.PutMetricFilterInput](),
	"logs PutRetentionPolicy":                         onLogGroup[cloudwatchlogs.PutRetentionPolicyInput](),
	"logs TagLogGroup":                                tagLogGroup,
	"logs TagResource":                                tagLogResource,
	"logs UntagLogGroup":                              untagLogGroup,
	"logs UntagResource":                              untagLogResource,
	"monitoring EnableAlarmActions":                   ruleOf(enableAlarmActions),
	"monitoring PutMetricAlarm":                       ruleOf(putMetricAlarm),
	"monitoring SetAlarmState":                        ruleOf(setAlarmState),
	"rds AddTagsToResource":                           dbRule[rds.AddTagsToResourceInput](tagDBResource),
	"rds CreateDBInstance":                            dbRule[rds.CreateDBInstanceInput](createDBInstance),
	"rds CreateDBParameterGroup":                      onDB[rds.CreateDBParameterGroupInput](fsm.DBParameterGroupARN),
	"rds CreateDBSnapshot":                            dbRule[rds.CreateDBSnapshotInput](createDBSnapshot),
	"rds CreateDBSubnetGroup":                         onDB[rds.CreateDBSubnetGroupInput](fsm.DBSubnetGroupARN),
	"rds DeleteDBInstance":                            dbRule[rds.DeleteDBInstanceInput](deleteDBInstance),
	"rds DeleteDBInstanceAutomatedBackup":             dbRule[rds.DeleteDBInstanceAutomatedBackupInput](deleteDBBackup),
	"rds DeleteDBParameterGroup":                      onDB[rds.DeleteDBParameterGroupInput](fsm.DBParameterGroupARN),
	"rds DeleteDBSnapshot":                            onDB[rds.DeleteDBSnapshotInput](fsm.DBSnapshotARN),
	"rds DeleteDBSubnetGroup":                         onDB[rds.DeleteDBSubnetGroupInput](fsm.DBSubnetGroupARN),
	"rds DescribeDBInstanceAutomatedBackups":          onDB[rds.DescribeDBInstanceAutomatedBackupsInput](fsm.DBBackupARN, fsm.DBInstanceARN),
	"rds DescribeDBInstances":                         onDB[rds.DescribeDBInstancesInput](fsm.DBInstanceARN),
	"rds DescribeDBLogFiles":                          onDB[rds.DescribeDBLogFilesInput](fsm.DBInstanceARN),
	"rds DescribeDBParameterGroups":                   onDB[rds.DescribeDBParameterGroupsInput](fsm.DBParameterGroupARN),
	"rds DescribeDBParameters":                        onDB[rds.DescribeDBParametersInput](fsm.DBParameterGroupARN),
	"rds DescribeDBSnapshotAttributes":                onDB[rds.DescribeDBSnapshotAttributesInput](fsm.DBSnapshotARN),
	"rds DescribeDBSnapshots":                         onDB[rds.DescribeDBSnapshotsInput](fsm.DBSnapshotARN, fsm.DBInstanceARN),
	"rds DescribeDBSubnetGroups":                      onDB[rds.DescribeDBSubnetGroupsInput](fsm.DBSubnetGroupARN),
	"rds DownloadDBLogFilePortion":                    onDB[rds.DownloadDBLogFilePortionInput](fsm.DBInstanceARN),
	"rds ListTagsForResource":                         dbRule[rds.ListTagsForResourceInput](tagDBResource),
	"rds ModifyDBInstance":                            dbRule[rds.ModifyDBInstanceInput](modifyDBInstance),
	"rds ModifyDBParameterGroup":                      onDB[rds.ModifyDBParameterGroupInput](fsm.DBParameterGroupARN),
	"rds ModifyDBSubnetGroup":                         onDB[rds.ModifyDBSubnetGroupInput](fsm.DBSubnetGroupARN),
	"rds RebootDBInstance":                            onDB[rds.RebootDBInstanceInput](fsm.DBInstanceARN),
	"rds RemoveTagsFromResource":                      ruleOf(untagDBResource),
	"rds ResetDBParameterGroup":                       onDB[rds.ResetDBParameterGroupInput](fsm.DBParameterGroupARN),
	"rds RestoreDBInstanceFromDBSnapshot":             dbRule[rds.RestoreDBInstanceFromDBSnapshotInput](restoreDBSnapshot),
	"rds RestoreDBInstanceToPointInTime":              dbRule[rds.RestoreDBInstanceToPointInTimeInput](restoreDBBackup),
	"rds StartDBInstance":                             onDB[rds.StartDBInstanceInput](fsm.DBInstanceARN),
	"rds StopDBInstance":                              onDB[rds.StopDBInstanceInput](fsm.DBInstanceARN, fsm.DBSnapshotARN),
	"route53 AssociateVPCWithHostedZone":              ruleOf(associateZone),
	"route53 ChangeResourceRecordSets":                ruleOf(changeRecordSets),
	"route53 CreateHostedZone":                        ruleOf(createZone),
	"route53 CreateVPCAssociationAuthorization":       ruleOf(authorizeVPC),
	"route53 DeleteVPCAssociationAuthorization":       ruleOf(deauthorizeVPC),
	"route53 DisassociateVPCFromHostedZone":           ruleOf(disassociateZone),
	"route53 ListHostedZonesByVPC":                    ruleOf(listZonesOfVPC),
	"s3 CreateAccessPoint":                            ruleOf(createAccessPoint),
	"s3 CreateJob":                                    ruleOf(createJob),
	"s3 DeleteObjects":                                ruleOf(deleteObjects),
	"s3 UpdateObjectEncryption":                       ruleOf(updateObjectEncryption),
	"secretsmanager CancelRotateSecret":               onSecret[secretsmanager.CancelRotateSecretInput](),
	"secretsmanager CreateSecret":                     ruleOf(createSecret),
	"secretsmanager DeleteResourcePolicy":             onSecret[secretsmanager.DeleteResourcePolicyInput](),
	"secretsmanager DeleteSecret":                     ruleOf(deleteSecret),
	"secretsmanager DescribeSecret":                   onSecret[secretsmanager.DescribeSecretInput](),
	"secretsmanager GetResourcePolicy":                onSecret[secretsmanager.GetResourcePolicyInput](),
	"secretsmanager GetSecretValue":                   ruleOf(getSecretValue),
	"secretsmanager ListSecretVersionIds":             onSecret[secretsmanager.ListSecretVersionIdsInput](),
	"secretsmanager PutResourcePolicy":                ruleOf(putSecretPolicy),
	"secretsmanager PutSecretValue":                   onSecret[secretsmanager.PutSecretValueInput](),
	"secretsmanager RestoreSecret":                    onSecret[secretsmanager.RestoreSecretInput](),
	"secretsmanager RotateSecret":                     ruleOf(rotateSecret),
	"secretsmanager TagResource":                      ruleOf(tagSecret),
	"secretsmanager UntagResource":                    ruleOf(untagSecret),
	"secretsmanager UpdateSecret":                     ruleOf(updateSecret),
	"secretsmanager UpdateSecretVersionStage":         ruleOf(updateSecretStage),
	"secretsmanager ValidateResourcePolicy":           ruleOf(validateSecretPolicy),
	"sns CreateTopic":                                 ruleOf(createTopic),
	"sns GetSubscriptionAttributes":                   onSubscription[sns.GetSubscriptionAttributesInput](),
	"sns SetSubscriptionAttributes":                   onSubscription[sns.SetSubscriptionAttributesInput](),
	"sns Subscribe":                                   ruleOf(subscribe),
	"sns Unsubscribe":                                 onSubscription[sns.UnsubscribeInput](),
	"sqs AddPermission":                               onQueue[sqs.AddPermissionInput](),
	"sqs CancelMessageMoveTask":                       ruleOf(cancelMove),
	"sqs ChangeMessageVisibility":                     onQueue[sqs.ChangeMessageVisibilityInput](),
	"sqs ChangeMessageVisibilityBatch":                onQueue[sqs.ChangeMessageVisibilityBatchInput](),
	"sqs CreateQueue":                                 ruleOf(createQueue),
	"sqs DeleteMessage":                               onQueue[sqs.DeleteMessageInput](),
	"sqs DeleteMessageBatch":                          onQueue[sqs.DeleteMessageBatchInput](),
	"sqs DeleteQueue":                                 onQueue[sqs.DeleteQueueInput](),
	"sqs GetQueueAttributes":                          onQueue[sqs.GetQueueAttributesInput](),
	"sqs GetQueueUrl":                                 ruleOf(getQueueURL),
	"sqs ListDeadLetterSourceQueues":                  onQueue[sqs.ListDeadLetterSourceQueuesInput](),
	"sqs ListMessageMoveTasks":                        ruleOf(listMoves),
	"sqs ListQueueTags":                               onQueue[sqs.ListQueueTagsInput](),
	"sqs ListQueues":                                  ruleOf(listQueues),
	"sqs PurgeQueue":                                  onQueue[sqs.PurgeQueueInput](),
	"sqs ReceiveMessage":                              onQueue[sqs.ReceiveMessageInput](),
	"sqs RemovePermission":                            onQueue[sqs.RemovePermissionInput](),
	"sqs SendMessage":                                 onQueue[sqs.SendMessageInput](),
	"sqs SendMessageBatch":                            onQueue[sqs.SendMessageBatchInput](),
	"sqs SetQueueAttributes":                          onQueue[sqs.SetQueueAttributesInput](),
	"sqs StartMessageMoveTask":                        ruleOf(startMove),
	"sqs TagQueue":                                    ruleOf(tagQueue),
	"sqs UntagQueue":                                  ruleOf(untagQueue),
	"ssm AddTagsToResource":                           ruleOf(addParameterTags),
	"ssm DeleteParameter":                             ruleOf(deleteParameter),
	"ssm DeleteParameters":                            ruleOf(deleteParameters),
	"ssm GetParameter":                                ruleOf(getParameter),
	"ssm GetParameterHistory":                         ruleOf(getParameterHistory),
	"ssm GetParameters":                               ruleOf(getParameters),
	"ssm GetParametersByPath":                         ruleOf(getParametersByPath),
	"ssm LabelParameterVersion":                       ruleOf(labelParameter),
	"ssm ListTagsForResource":                         ruleOf(listParameterTags),
	"ssm PutParameter":                                ruleOf(putParameter),
	"ssm RemoveTagsFromResource":                      ruleOf(removeParameterTags),
	"ssm UnlabelParameterVersion":                     ruleOf(unlabelParameter),
	"tagging TagResources":                            ruleOf(tagResources),
	"tagging UntagResources":                          ruleOf(untagResources),
}

// need adds that the operation's own action is needed on a resource, under condition keys that the request gives.
func (r *request) need(x target, keys ...[]fact) { r.needAction(r.action, x, keys...) }

// needAction adds that an action is needed on a resource.
func (r *request) needAction(action string, x target, keys ...[]fact) {
	r.out = append(r.out, protocol.Access{Action: action, Resource: x.arn, Context: r.context(r.needs.everywhere(action), &x, slices.Concat(keys...))})
}

// needNoDeny adds an action that a service does for the caller, unless the caller is explicitly denied it.
func (r *request) needNoDeny(action string, x target, keys ...[]fact) {
	r.needAction(action, x, keys...)
	r.out[len(r.out)-1].UnlessDenied = true
}

// everything is the resource *.
var everything = target{arn: "*"}

// any returns the ARN that stands for each resource of a type of EC2: what a request makes, and what it does not name.
func (r *request) any(kind string) target { return r.needs.kind("ec2", kind).any(r.env) }

// arnOf returns the ARN of a resource of EC2 that the request names, for a condition key; none when it names none.
func (r *request) arnOf(kind string, id *string) []string {
	if aws.ToString(id) == "" {
		return nil
	}
	return []string{r.needs.kind("ec2", kind).arnOf(r.caller.Account, *id)}
}

// one returns a resource of a type of EC2 by its id, or by its name where the type has names. Without an id it is any.
func (r *request) one(kind string, id *string) target {
	return r.needs.kind("ec2", kind).named(r.env, aws.ToString(id))
}

// needEach adds that the operation's action is needed on each resource that the request names.
func (r *request) needEach(kind string, ids []string) {
	for _, id := range ids {
		r.need(r.one(kind, &id))
	}
}

// needTagging adds that ec2:CreateTags is needed on all that is made with tags.
func (r *request) needTagging(specs []types.TagSpecification) {
	for _, x := range r.madeWithTags(specs) {
		r.needAction("ec2:CreateTags", x)
	}
}

// madeWithTags returns the resources that a request makes with tags.
func (e *env) madeWithTags(specs []types.TagSpecification) []target {
	var out []target
	for _, spec := range specs {
		if len(spec.Tags) == 0 {
			continue
		}
		x := e.needs.kind("ec2", string(spec.ResourceType)).any(e)
		x.more = append(key("ec2:createaction", e.op), requestTags(spec.Tags)...)
		out = append(out, x)
	}
	return out
}

// key returns a condition key with its values; none without a value.
func key(name string, values ...string) []fact {
	out := make([]fact, len(values))
	for i, v := range values {
		out[i] = fact{name, v}
	}
	return out
}

// given returns the values of the members that a request has.
func given[T any](members ...*T) []string {
	var out []string
	for _, m := range members {
		if m != nil {
			out = append(out, fmt.Sprint(*m))
		}
	}
	return out
}

// chosen returns the value of an enum that a request sets.
func chosen[T ~string](value T) []string {
	if value == "" {
		return nil
	}
	return []string{string(value)}
}

// valueOf returns a struct within a request; an empty one when the request does not have it.
func valueOf[T any](p *T) T {
	if p == nil {
		var none T
		return none
	}
	return *p
}

// requestTags returns the condition keys of the tags that a request carries.
func requestTags(tags []types.Tag) []fact {
	var out []fact
	for _, tag := range tags {
		out = append(out, requestTag(aws.ToString(tag.Key), aws.ToString(tag.Value))...)
	}
	return out
}

// tagsFor returns the condition keys of the tags that a request gives to a type of resource.
func tagsFor(kind string, specs []types.TagSpecification) []fact {
	var out []fact
	for _, spec := range specs {
		if string(spec.ResourceType) == kind {
			out = append(out, requestTags(spec.Tags)...)
		}
	}
	return out
}

// instance returns an instance of the account.
func (e *env) instance(id *string) (i fsm.Instance, ok bool) {
	if e.view != nil {
		i, ok = fsm.Instances.Get(e.view, fsm.InstanceID(aws.ToString(id)))
	}
	return i, ok && i.Account == e.account()
}
