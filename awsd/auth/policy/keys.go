package policy

import (
	"slices"
	"strings"
)

// key is a condition key in a condition or a variable.
type key struct {
	text   string // as the document writes it
	name   string // in lower case
	slot   uint16 // position of a known key in the table, from 1; 0 for others
	source source
	global string // for tags of a service's resources: the global key of the same tag
}

// source is the origin of a condition key's values. Values in the request's Context come first.
type source uint8

const (
	fromContext source = iota // only from Context, where the service sets it from the operation's input
	never                     // no request has it, because Hive lacks the feature
	fromNow
	fromEpoch
	fromSecure
	fromSourceIP
	fromVPCSourceIP
	fromSourceVPC
	fromSourceVPCARN
	fromUserAgent
	fromUserName
	fromUserID
	fromPrincipalARN
	fromAccount
	fromPrincipalType
	fromRegion
	fromResourceAccount
	fromService
	fromIsService
	fromFalse
	fromMFA
	fromMFAAge
	fromIssued
	fromSourceIdentity
	fromProvider
	fromInstance
	fromInstanceVPC
	fromInstanceIP
	fromDelivery
	fromEndpoint
	fromEndpointAccount
	fromKMSCaller
	fromReferer
	fromTLS
	fromSigningPlace
	fromSigningVersion
	fromSigningAge
	fromPayload
	fromRetention
	fromClaims
)

// computed are the keys whose values are derived from the caller and the clock, in lower case. Source: "AWS global condition
// context keys".
var computed = map[string]source{
	"aws:currenttime":               fromNow,
	"aws:epochtime":                 fromEpoch,
	"aws:securetransport":           fromSecure,
	"aws:sourceip":                  fromSourceIP,
	"aws:vpcsourceip":               fromVPCSourceIP,
	"aws:sourcevpc":                 fromSourceVPC,
	"aws:sourcevpcarn":              fromSourceVPCARN,
	"aws:sourcevpce":                fromEndpoint,
	"aws:vpceaccount":               fromEndpointAccount,
	"kms:calleraccount":             fromKMSCaller,
	"aws:useragent":                 fromUserAgent,
	"aws:username":                  fromUserName,
	"aws:userid":                    fromUserID,
	"aws:principalarn":              fromPrincipalARN,
	"aws:principalaccount":          fromAccount,
	"aws:principaltype":             fromPrincipalType,
	"aws:requestedregion":           fromRegion,
	"aws:resourceaccount":           fromResourceAccount,
	"aws:principalservicename":      fromService,
	"aws:principalservicenameslist": fromService,
	"aws:principalisawsservice":     fromIsService,
	"aws:viaawsservice":             fromFalse, // a service that calls another one overrides it
	"aws:multifactorauthpresent":    fromMFA,
	"aws:multifactorauthage":        fromMFAAge,
	"aws:tokenissuetime":            fromIssued,
	"aws:sourceidentity":            fromSourceIdentity,
	"aws:federatedprovider":         fromProvider,
	"ec2:region":                    fromRegion,
	"ec2:sourceinstancearn":         fromInstance,
	"aws:ec2instancesourcevpc":      fromInstanceVPC,

	"aws:ec2instancesourceprivateipv4": fromInstanceIP,
	"ec2:roledelivery":                 fromDelivery,

	"aws:referer":             fromReferer,
	"s3:resourceaccount":      fromResourceAccount,
	"s3:tlsversion":           fromTLS,
	"s3:authtype":             fromSigningPlace,
	"s3:signatureversion":     fromSigningVersion,
	"s3:signatureage":         fromSigningAge,
	"s3:x-amz-content-sha256": fromPayload,

	"s3:object-lock-remaining-retention-days": fromRetention,
}

// contextKeys are the keys that the authorizer or a service sets, because they depend on the request's input or the resource's
// state. Source: "Actions, resources, and condition keys" of each service.
var contextKeys = strings.Fields(`
aws:TagKeys aws:CalledVia aws:CalledViaFirst aws:CalledViaLast aws:SourceArn aws:SourceAccount

iam:AssociatedResourceArn iam:AWSServiceName iam:DelegationDuration iam:DelegationRequestOwner
iam:NotificationChannel iam:OrganizationsPolicyId iam:PassedToService iam:PermissionsBoundary iam:PolicyARN
iam:ServiceSpecificCredentialAgeDays iam:ServiceSpecificCredentialServiceName iam:TemplateArn

sts:DurationSeconds sts:ExternalId sts:IdentityTokenAudience sts:RoleSessionName sts:SigningAlgorithm
sts:RoleAuthorizedByIdp sts:SourceIdentity sts:TaskPolicyArn sts:TransitiveTagKeys

s3:prefix s3:delimiter s3:max-keys s3:VersionId s3:LocationConstraint s3:if-match s3:if-none-match
s3:ObjectCreationOperation s3:RequestObjectTagKeys s3:InventoryAccessibleOptionalFields s3:object-lock-legal-hold
s3:object-lock-mode s3:object-lock-retain-until-date s3:x-amz-acl s3:x-amz-bucket-namespace s3:x-amz-copy-source
s3:x-amz-grant-full-control s3:x-amz-grant-read s3:x-amz-grant-read-acp s3:x-amz-grant-write s3:x-amz-grant-write-acp
s3:x-amz-metadata-directive s3:x-amz-object-ownership s3:x-amz-server-side-encryption
s3:x-amz-server-side-encryption-aws-kms-key-id s3:x-amz-server-side-encryption-customer-algorithm
s3:x-amz-object-annotation-directive s3:x-amz-storage-class s3:x-amz-website-redirect-location
s3:ExistingJobOperation s3:ExistingJobPriority s3:JobSuspendedCause s3:RequestJobOperation s3:RequestJobPriority
s3:AccessPointNetworkOrigin s3:DataAccessPointAccount s3:DataAccessPointArn

ec2:Add/group ec2:Add/userId ec2:Remove/group ec2:Remove/userId ec2:AssociatePublicIpAddress ec2:Attribute ec2:AuthorizedService
ec2:AuthorizedUser ec2:AvailabilityZone ec2:AvailabilityZoneId ec2:CreateAction ec2:Domain ec2:EbsOptimized ec2:Encrypted ec2:ImageID
ec2:ImageType ec2:InstanceAutoRecovery ec2:InstanceBandwidthWeighting ec2:InstanceID ec2:InstanceMarketType
ec2:InstanceMetadataTags ec2:InstanceProfile ec2:InstanceType
ec2:IsLaunchTemplateResource ec2:KeyPairName ec2:KeyPairType ec2:LaunchTemplate ec2:Location ec2:MetadataHttpEndpoint ec2:MetadataHttpPutResponseHopLimit ec2:MetadataHttpTokens
ec2:NetworkInterfaceID ec2:NewInstanceProfile ec2:osuser ec2:Owner ec2:ParentSnapshot ec2:ParentVolume ec2:Permission ec2:PlacementGroupStrategy
ec2:Public ec2:RootDeviceType ec2:SecurityGroupID ec2:SnapshotID ec2:SnapshotTime ec2:SourceAvailabilityZone ec2:Subnet ec2:SubnetID ec2:Tenancy
ec2:VolumeID ec2:VolumeInitializationRate ec2:VolumeIops ec2:VolumeSize ec2:VolumeThroughput ec2:VolumeType ec2:Vpc ec2:VpcID
ec2:AccepterVpc ec2:AllocationId ec2:DhcpOptionsID ec2:EndDate ec2:EndDateType ec2:EphemeralStorage ec2:InstanceCount
ec2:InstanceMatchCriteria ec2:InstancePlatform ec2:InternetGatewayID ec2:KmsKeyId ec2:NetworkAclID ec2:PlacementGroup
ec2:PlacementGroupName ec2:PublicIpAddress ec2:RequesterVpc ec2:RouteTableID ec2:SnapshotCoolOffPeriod
ec2:SnapshotLockDuration ec2:VpcPeeringConnectionID ec2:VpceServiceName ec2:VpceServiceOwner ec2:VpceServiceRegion

ebs:Description ebs:ParentSnapshot ebs:VolumeSize

ssm:Overwrite ssm:Policies ssm:Recursive

secretsmanager:BlockPublicPolicy secretsmanager:Description secretsmanager:ForceDeleteWithoutRecovery
secretsmanager:KmsKeyArn secretsmanager:KmsKeyId secretsmanager:Name secretsmanager:RecoveryWindowInDays
secretsmanager:SecretId secretsmanager:VersionId secretsmanager:VersionStage secretsmanager:ModifyRotationRules
secretsmanager:RotateImmediately

rds:BackupTarget rds:DatabaseClass rds:DatabaseEngine rds:DatabaseName rds:ManageMasterUserPassword rds:MultiAz
rds:Piops rds:PubliclyAccessible rds:StorageEncrypted rds:StorageSize rds:TagsFromRequest rds:Vpc

kms:BypassPolicyLockoutSafetyCheck kms:CustomerMasterKeySpec kms:CustomerMasterKeyUsage kms:EncryptionAlgorithm
kms:EncryptionContextKeys kms:KeyOrigin kms:KeySpec kms:KeyUsage kms:MultiRegion kms:ReEncryptOnSameKey
kms:RequestAlias kms:ResourceAliases kms:RotationPeriodInDays kms:ScheduleKeyDeletionPendingWindowInDays
kms:TrailingDaysWithoutKeyUsage kms:ViaService kms:MultiRegionKeyType kms:DataKeyPairSpec kms:SigningAlgorithm
kms:MessageType kms:MacAlgorithm kms:KeyAgreementAlgorithm kms:WrappingAlgorithm kms:WrappingKeySpec kms:ExpirationModel
kms:ValidTo kms:GrantConstraintType kms:GrantIsForAWSResource kms:GrantOperations kms:GranteePrincipal
kms:RetiringPrincipal

route53:ChangeResourceRecordSetsActions route53:ChangeResourceRecordSetsNormalizedRecordNames
route53:ChangeResourceRecordSetsRecordTypes route53:VPCs

acm:CertificateAuthority acm:CertificateKeyPairOrigin acm:CertificateTransparencyLogging acm:DomainNames acm:Export
acm:KeyAlgorithm acm:ValidationMethod

aws:SourceOwner sns:Endpoint sns:Protocol

rbin:Attribute/ResourceType rbin:Request/ResourceType

cloudwatch:namespace cloudwatch:AlarmActions

autoscaling:MaxSize autoscaling:MinSize autoscaling:TargetGroupARNs autoscaling:TrafficSourceIdentifiers autoscaling:VPCZoneIdentifiers
autoscaling:ForceDelete autoscaling:ImageId autoscaling:InstanceTypes autoscaling:LaunchTemplateVersionSpecified
autoscaling:InstanceType autoscaling:LaunchConfigurationName autoscaling:SpotPrice autoscaling:MetadataHttpEndpoint
autoscaling:MetadataHttpPutResponseHopLimit autoscaling:MetadataHttpTokens

elasticloadbalancing:CreateAction elasticloadbalancing:ListenerProtocol elasticloadbalancing:Scheme elasticloadbalancing:SecurityGroup
elasticloadbalancing:SecurityPolicy elasticloadbalancing:Subnet`)

// absentKeys are the keys of features that Hive lacks, such as organizations. On AWS they are absent too from requests that do not use the
// feature. When Hive gets a feature, its keys move to contextKeys.
var absentKeys = strings.Fields(`
aws:ChatbotSourceArn aws:AssumedRoot aws:PrincipalOrgID aws:PrincipalOrgMasterAccountId aws:PrincipalOrgPaths
aws:ResourceOrgID aws:ResourceOrgPaths aws:SourceOrgID aws:SourceOrgPaths aws:VpceOrgID aws:VpceOrgPaths

iam:FIDO-certification iam:FIDO-FIPS-140-2-certification iam:FIDO-FIPS-140-3-certification iam:RegisterSecurityKey
iam:RoleTemplateARN

sts:AWSServiceName sts:RequestContextProviders

s3:AccessGrantsInstanceArn s3:isReplicationPauseRequest s3:destinationRegion s3:AccessGrantScope
s3:AccessGrantsLocationScope s3:object-lock-event-hold s3:object-lock-event-hold-duration-days

ec2:OutpostArn ec2:SourceOutpostArn ec2:ElasticGpuType ec2:HostRecovery ec2:AutoPlacement ec2:CapacityReservationFleet
ec2:ReservedInstancesOfferingType ec2:VpceServicePrivateDnsName ec2:ProductCode ec2:Ipv4IpamPoolId ec2:Ipv6IpamPoolId
ec2:ManagedResourceOperator ec2:AuthenticationType ec2:ClientRootCertificateChainArn ec2:CloudwatchLogGroupArn
ec2:CloudwatchLogStreamArn ec2:CommitmentDuration ec2:CpuOptionsAmdSevSnp ec2:CreateDate ec2:DPDTimeoutSeconds
ec2:DestinationCapacityReservationId ec2:DirectoryArn ec2:FisActionId ec2:FisTargetArns ec2:GatewayType
ec2:IKEVersions ec2:InsideTunnelCidr ec2:InsideTunnelIpv6Cidr ec2:InterruptibleCapacityReservationId
ec2:InterruptionType ec2:IpamPrefixListResolverTargetId ec2:IsInterruptible ec2:Phase1DHGroup
ec2:Phase1EncryptionAlgorithms ec2:Phase1IntegrityAlgorithms ec2:Phase1LifetimeSeconds ec2:Phase2DHGroup
ec2:Phase2EncryptionAlgorithms ec2:Phase2IntegrityAlgorithms ec2:Phase2LifetimeSeconds ec2:PresharedKeys ec2:Quantity
ec2:RekeyFuzzPercentage ec2:RekeyMarginTimeSeconds ec2:ReplayWindowSizePackets ec2:RoutingType ec2:SamlProviderArn
ec2:ServerCertificateArn ec2:SourceCapacityReservationId ec2:TargetInstanceCount ec2:VpceMultiRegion
ec2:VpcePrivateDnsPreference ec2:VpcePrivateDnsSpecifiedDomains ec2:VpceSupportedRegion ec2:transitGatewayAttachmentId
ec2:transitGatewayConnectPeerId ec2:transitGatewayId ec2:transitGatewayMeteringPolicyId
ec2:transitGatewayMulticastDomainId ec2:transitGatewayPolicyTableId ec2:transitGatewayRouteTableAnnouncementId
ec2:transitGatewayRouteTableId ec2:BootModeOverride

ssm:AccessRequestId ssm:AutoApprove ssm:DocumentCategories ssm:DocumentType ssm:InventoryTypeName
ssm:SessionDocumentAccessCheck ssm:SourceInstanceARN ssm:SyncType

autoscaling:CapacityReservationIds autoscaling:CapacityReservationResourceGroupArns autoscaling:LoadBalancerNames

cloudwatch:HasAccessGrant`)

// assertionKeys are the keys from a SAML assertion. Trust policies can use all of them; the session keeps only a few.
var assertionKeys = strings.Fields(`
saml:aud saml:iss saml:sub saml:sub_type saml:namequalifier saml:doc saml:cn saml:edupersonaffiliation
saml:edupersonassurance saml:edupersonentitlement saml:edupersonnickname saml:edupersonorgdn
saml:edupersonorgunitdn saml:edupersonprimaryaffiliation saml:edupersonprimaryorgunitdn
saml:edupersonprincipalname saml:edupersonscopedaffiliation saml:edupersontargetedid saml:mail saml:surname
saml:uid saml:x500uniqueidentifier saml:commonName saml:eduorghomepageuri saml:eduorgidentityauthnpolicyuri
saml:eduorglegalname saml:eduorgsuperioruri saml:eduorgwhitepagesuri saml:givenName saml:name saml:organizationStatus
saml:primaryGroupSID`)

// tagKeys are the prefixes of the keys of tags, in lower case. The tag's own key follows.
var tagKeys = []string{
	"aws:principaltag/", "aws:requesttag/", "aws:resourcetag/", "ec2:resourcetag/", "iam:resourcetag/", "ec2:attribute/",
	objectTag, "s3:requestobjecttag/", "s3:buckettag/", "sts:requestcontext/", "ssm:resourcetag/", "autoscaling:resourcetag/",
	"elasticloadbalancing:resourcetag/", "s3:accesspointtag/", "kms:encryptioncontext:", "secretsmanager:resourcetag/",
	"rds:db-tag/", "rds:pg-tag/", "rds:req-tag/", "rds:snapshot-tag/", "rds:subgrp-tag/",
}

// objectTag is the prefix of the keys of an object's tags.
const objectTag = "s3:existingobjecttag/"

// ownVendors are the prefixes for which unknown keys are refused. A released service cannot be added, because stored
// policies with such keys would no longer parse.
var ownVendors = []string{"aws", "iam", "sts", "s3", "ec2", "ebs", "tag", "cloudtrail", "route53", "saml", "ssm", "cloudwatch"}

// maxKeys limits the number of known keys that a request can have. Each costs an evaluation a byte of stack.
const maxKeys = 320

// known maps names in lower case to keys, except those that are recognised by their form. Keys that no request has get no position.
var known = makeKnown()

func makeKnown() map[string]key {
	out := map[string]key{}
	add := func(name string, from source) {
		k := key{name: strings.ToLower(name), slot: uint16(len(out) + 1), source: from}
		out[k.name] = k
	}
	for name, from := range computed {
		add(name, from)
	}
	for _, name := range contextKeys {
		add(name, fromContext)
	}
	for _, name := range absentKeys {
		name = strings.ToLower(name)
		out[name] = key{name: name, source: never}
	}
	for _, name := range assertionKeys {
		name = strings.ToLower(name)
		out[name] = key{name: name, source: fromClaims}
	}
	return out
}

// newKey returns the key with that name in any case. It accepts all keys of services that Hive lacks; no request has them, as on
// AWS no request to other services does. A key with a dot in its prefix belongs to an identity provider.
func newKey(text string) (key, bool) {
	name := strings.ToLower(text)
	if k, ok := known[name]; ok {
		k.text = text
		return k, true
	}
	for _, prefix := range tagKeys {
		if tag, ok := strings.CutPrefix(name, prefix); ok {
			k := key{text: text, name: name}
			if prefix == "ec2:resourcetag/" || prefix == "iam:resourcetag/" {
				k.global = "aws:resourcetag/" + tag
			}
			return k, tag != ""
		}
	}
	colon := strings.LastIndexByte(name, ':')
	if colon <= 0 || colon == len(name)-1 || strings.ContainsAny(name, " ${}*?\"'\\") {
		return key{}, false
	}
	if strings.Contains(name[:colon], ".") {
		return key{text: text, name: name, source: fromClaims}, true
	}
	vendor, _, _ := strings.Cut(name, ":")
	return key{text: text, name: name}, foreignVendor(vendor)
}

// foreignVendor tells whether a prefix can belong to a service that Hive lacks.
func foreignVendor(vendor string) bool {
	return !slices.Contains(ownVendors, vendor) && vendor != "" &&
		!strings.ContainsFunc(vendor, func(r rune) bool { return !alphanumeric(r) && r != '-' })
}
