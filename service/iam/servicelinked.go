package iam

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/awspolicy"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// linkedService is an AWS service with service-linked roles. Sources: "AWS services that work with IAM" and the services' guides.
type linkedService struct {
	name   string // "autoscaling.amazonaws.com"
	role   string // the role's name without the prefix "AWSServiceRoleFor"
	policy string // name of its managed policy, which has the path /aws-service-role/
	suffix bool   // an account can have several such roles, with different suffixes
}

const (
	linkedPath   = "/aws-service-role/"
	linkedPrefix = "AWSServiceRoleFor"
	// linkedSession is the longest session of such roles, in seconds.
	linkedSession = 3600
	maxLinkedName = 64
)

// linkedServices returns the services in order of name. The roles of two of them have no policy, because package awspolicy lacks
// it: AWS no longer publishes that of Lex V1, and that of Support is as long as all others together.
func linkedServices() []linkedService {
	return []linkedService{
		{"access-analyzer.amazonaws.com", "AccessAnalyzer", "AccessAnalyzerServiceRolePolicy", false},
		{"accountdiscovery.ssm.amazonaws.com", "AmazonSSM_AccountDiscovery", "AWSSystemsManagerAccountDiscoveryServicePolicy", false},
		{"acm.amazonaws.com", "CertificateManager", "CertificateManagerServiceRolePolicy", false},
		{"appmesh.amazonaws.com", "AppMesh", "AWSAppMeshServiceRolePolicy", false},
		{"apprunner.amazonaws.com", "AppRunner", "AppRunnerServiceRolePolicy", false},
		{"appstream.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_AppStreamFleet", "AWSApplicationAutoscalingAppStreamFleetPolicy", false},
		{"auditmanager.amazonaws.com", "AuditManager", "AWSAuditManagerServiceRolePolicy", false},
		{"autoscaling-plans.amazonaws.com", "AutoScalingPlans_EC2AutoScaling", "AWSAutoScalingPlansEC2AutoScalingPolicy", false},
		{"autoscaling.amazonaws.com", "AutoScaling", "AutoScalingServiceRolePolicy", true},
		{"backup.amazonaws.com", "Backup", "AWSBackupServiceLinkedRolePolicyForBackup", false},
		{"batch.amazonaws.com", "Batch", "BatchServiceRolePolicy", false},
		{"braket.amazonaws.com", "AmazonBraket", "AmazonBraketServiceRolePolicy", false},
		{"cassandra.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_CassandraTable", "AWSApplicationAutoscalingCassandraTablePolicy", false},
		{"cks.kms.amazonaws.com", "KeyManagementServiceCustomKeyStores", "AWSKeyManagementServiceCustomKeyStoresServiceRolePolicy", false},
		{"cloud9.amazonaws.com", "AWSCloud9", "AWSCloud9ServiceRolePolicy", false},
		{"cloudhsm.amazonaws.com", "CloudHSM", "CloudHSMServiceRolePolicy", false},
		{"cloudtrail.amazonaws.com", "CloudTrail", "CloudTrailServiceRolePolicy", false},
		{"codeguru-reviewer.amazonaws.com", "AmazonCodeGuruReviewer", "AmazonCodeGuruReviewerServiceRolePolicy", false},
		{"codestar-notifications.amazonaws.com", "CodeStarNotifications", "AWSCodeStarNotificationsServiceRolePolicy", false},
		{"comprehend.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_ComprehendEndpoint", "AWSApplicationAutoscalingComprehendEndpointPolicy", false},
		{"compute-optimizer.amazonaws.com", "ComputeOptimizer", "ComputeOptimizerServiceRolePolicy", false},
		{"config.amazonaws.com", "Config", "AWSConfigServiceRolePolicy", false},
		{"connect.amazonaws.com", "AmazonConnect", "AmazonConnectServiceLinkedRolePolicy", true},
		{"custom-resource.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_CustomResource", "AWSApplicationAutoScalingCustomResourcePolicy", false},
		{"dax.amazonaws.com", "DAX", "DAXServiceRolePolicy", false},
		{"delivery.logs.amazonaws.com", "LogDelivery", "AWSServiceRoleForLogDeliveryPolicy", false},
		{"devops-guru.amazonaws.com", "DevOpsGuru", "AmazonDevOpsGuruServiceRolePolicy", false},
		{"directconnect.amazonaws.com", "DirectConnect", "AWSDirectConnectServiceRolePolicy", false},
		{"dms-fleet-advisor.amazonaws.com", "DMSFleetAdvisor", "AWSDMSFleetAdvisorServiceRolePolicy", false},
		{"dms.amazonaws.com", "DMSServerless", "AWSDMSServerlessServiceRolePolicy", false},
		{"docdb-elastic.amazonaws.com", "DocDB-Elastic", "AmazonDocDB-ElasticServiceRolePolicy", false},
		{"dynamodb.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_DynamoDBTable", "AWSApplicationAutoscalingDynamoDBTablePolicy", false},
		{"ec2-instance-connect.amazonaws.com", "Ec2InstanceConnect", "Ec2InstanceConnectEndpoint", false},
		{"ec2.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_EC2SpotFleetRequest", "AWSApplicationAutoscalingEC2SpotFleetRequestPolicy", false},
		{"ec2fleet.amazonaws.com", "EC2Fleet", "AWSEC2FleetServiceRolePolicy", false},
		{"ecr.amazonaws.com", "ECRTemplate", "ECRTemplateServiceRolePolicy", false},
		{"ecs.amazonaws.com", "ECS", "AmazonECSServiceRolePolicy", false},
		{"ecs.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_ECSService", "AWSApplicationAutoscalingECSServicePolicy", false},
		{"eks-connector.amazonaws.com", "AmazonEKSConnector", "AmazonEKSConnectorServiceRolePolicy", false},
		{"eks-fargate.amazonaws.com", "AmazonEKSForFargate", "AmazonEKSForFargateServiceRolePolicy", false},
		{"eks-nodegroup.amazonaws.com", "AmazonEKSNodegroup", "AWSServiceRoleForAmazonEKSNodegroup", false},
		{"eks.amazonaws.com", "AmazonEKS", "AmazonEKSServiceRolePolicy", false},
		{"elasticache.amazonaws.com", "ElastiCache", "ElastiCacheServiceRolePolicy", false},
		{"elasticache.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_ElastiCacheRG", "AWSApplicationAutoscalingElastiCacheRGPolicy", false},
		{"elasticbeanstalk.amazonaws.com", "ElasticBeanstalk", "AWSElasticBeanstalkServiceRolePolicy", false},
		{"elasticfilesystem.amazonaws.com", "AmazonElasticFileSystem", "AmazonElasticFileSystemServiceRolePolicy", false},
		{"elasticloadbalancing.amazonaws.com", "ElasticLoadBalancing", "AWSElasticLoadBalancingServiceRolePolicy", false},
		{"elasticmapreduce.amazonaws.com", "EMRCleanup", "AmazonEMRCleanupPolicy", false},
		{"email.cognito-idp.amazonaws.com", "AmazonCognitoIdpEmailService", "AmazonCognitoIdpEmailServiceRolePolicy", false},
		{"emr-containers.amazonaws.com", "AmazonEMRContainers", "AmazonEMRContainersServiceRolePolicy", false},
		{"emrwal.amazonaws.com", "EMRWAL", "EMRDescribeClusterPolicyForEMRWAL", false},
		{"es.amazonaws.com", "AmazonElasticsearchService", "AmazonElasticsearchServiceRolePolicy", false},
		{"events.amazonaws.com", "CloudWatchEvents", "CloudWatchEventsServiceRolePolicy", false},
		{"events.workmail.amazonaws.com", "AmazonWorkMailEvents", "AmazonWorkMailEventsServiceRolePolicy", false},
		{"fis.amazonaws.com", "FIS", "AmazonFISServiceRolePolicy", false},
		{"globalaccelerator.amazonaws.com", "GlobalAccelerator", "AWSGlobalAcceleratorSLRPolicy", false},
		{"grafana.amazonaws.com", "AmazonGrafana", "AmazonGrafanaServiceLinkedRolePolicy", false},
		{"guardduty.amazonaws.com", "AmazonGuardDuty", "AmazonGuardDutyServiceRolePolicy", false},
		{"imagebuilder.amazonaws.com", "ImageBuilder", "AWSServiceRoleForImageBuilder", false},
		{"inspector.amazonaws.com", "AmazonInspector", "AmazonInspectorServiceRolePolicy", false},
		{"inspector2.amazonaws.com", "AmazonInspector2", "AmazonInspector2ServiceRolePolicy", false},
		{"iotmanagedintegrations.amazonaws.com", "IoTManagedIntegrations", "AWSIoTManagedIntegrationsRolePolicy", false},
		{"ivs.amazonaws.com", "IVSRecordToS3", "IVSRecordToS3", false},
		{"kafka.amazonaws.com", "Kafka", "KafkaServiceRolePolicy", false},
		{"kafka.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_KafkaCluster", "AWSApplicationAutoscalingKafkaClusterPolicy", false},
		{"kafkaconnect.amazonaws.com", "KafkaConnect", "KafkaConnectServiceRolePolicy", false},
		{"lakeformation.amazonaws.com", "LakeFormationDataAccess", "LakeFormationDataAccessServiceRolePolicy", false},
		{"lambda.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_LambdaConcurrency", "AWSApplicationAutoscalingLambdaConcurrencyPolicy", false},
		{"lex.amazonaws.com", "LexBots", "AmazonLexBotPolicy", false},
		{"lexv2.amazonaws.com", "LexV2Bots", "AmazonLexV2BotPolicy", true},
		{"license-management.marketplace.amazonaws.com", "MarketplaceLicenseManagement", "AWSMarketplaceLicenseManagementServiceRolePolicy", false},
		{"license-manager.amazonaws.com", "AWSLicenseManagerRole", "AWSLicenseManagerServiceRolePolicy", false},
		{"license-manager.master-account.amazonaws.com", "AWSLicenseManagerMasterAccountRole", "AWSLicenseManagerMasterAccountRolePolicy", false},
		{"license-manager.member-account.amazonaws.com", "AWSLicenseManagerMemberAccountRole", "AWSLicenseManagerMemberAccountRolePolicy", false},
		{"lightsail.amazonaws.com", "Lightsail", "LightsailExportAccess", false},
		{"logger.cloudfront.amazonaws.com", "CloudFrontLogger", "AWSCloudFrontLogger", false},
		{"m2.amazonaws.com", "AWSM2", "AWSM2ServicePolicy", false},
		{"macie.amazonaws.com", "AmazonMacie", "AmazonMacieServiceRolePolicy", false},
		{"management.chatbot.amazonaws.com", "AWSChatbot", "AWSChatbotServiceLinkedRolePolicy", false},
		{"mediatailor.amazonaws.com", "MediaTailor", "AWSMediaTailorServiceRolePolicy", false},
		{"memorydb.amazonaws.com", "MemoryDB", "MemoryDBServiceRolePolicy", false},
		{"mgn.amazonaws.com", "ApplicationMigrationService", "AWSApplicationMigrationServiceRolePolicy", false},
		{"mq.amazonaws.com", "AmazonMQ", "AmazonMQServiceRolePolicy", false},
		{"mrk.kms.amazonaws.com", "KeyManagementServiceMultiRegionKeys", "AWSKeyManagementServiceMultiRegionKeysServiceRolePolicy", false},
		{"neptune.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_NeptuneCluster", "AWSApplicationAutoscalingNeptuneClusterPolicy", false},
		{"network-firewall.amazonaws.com", "NetworkFirewall", "AWSNetworkFirewallServiceRolePolicy", false},
		{"notifications.amazonaws.com", "AwsUserNotifications", "AWSUserNotificationsServiceLinkedRolePolicy", false},
		{"observability.aoss.amazonaws.com", "AmazonOpenSearchServerless", "AmazonOpenSearchServerlessServiceRolePolicy", false},
		{"opensearchservice.amazonaws.com", "AmazonOpenSearchService", "AmazonOpenSearchServiceRolePolicy", false},
		{"ops.apigateway.amazonaws.com", "APIGateway", "APIGatewayServiceRolePolicy", false},
		{"ops.emr-serverless.amazonaws.com", "AmazonEMRServerless", "AmazonEMRServerlessServiceRolePolicy", false},
		{"opsdatasync.ssm.amazonaws.com", "SystemsManagerOpsDataSync", "AWSSystemsManagerOpsDataSyncServiceRolePolicy", false},
		{"opsinsights.ssm.amazonaws.com", "AmazonSSM_OpsInsights", "AWSSSMOpsInsightsServiceRolePolicy", false},
		{"organizations.amazonaws.com", "Organizations", "AWSOrganizationsServiceTrustPolicy", false},
		{"panorama.amazonaws.com", "AWSPanorama", "AWSPanoramaServiceLinkedRolePolicy", false},
		{"pullthroughcache.ecr.amazonaws.com", "ECRPullThroughCache", "AWSECRPullThroughCache_ServiceRolePolicy", false},
		{"ram.amazonaws.com", "ResourceAccessManager", "AWSResourceAccessManagerServiceRolePolicy", false},
		{"rds.amazonaws.com", "RDS", "AmazonRDSServiceRolePolicy", false},
		{"rds.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_RDSCluster", "AWSApplicationAutoscalingRDSClusterPolicy", false},
		{"redshift.amazonaws.com", "Redshift", "AmazonRedshiftServiceLinkedRolePolicy", false},
		{"replication.cassandra.amazonaws.com", "KeyspacesReplication", "KeyspacesReplicationServiceRolePolicy", false},
		{"replication.dynamodb.amazonaws.com", "DynamoDBReplication", "DynamoDBReplicationServiceRolePolicy", false},
		{"replication.ecr.amazonaws.com", "ECRReplication", "ECRReplicationServiceRolePolicy", false},
		{"reports.backup.amazonaws.com", "BackupReports", "AWSServiceRolePolicyForBackupReports", false},
		{"repository.sync.codeconnections.amazonaws.com", "GitSync", "AWSGitSyncServiceRolePolicy", false},
		{"resource-explorer-2.amazonaws.com", "ResourceExplorer", "AWSResourceExplorerServiceRolePolicy", false},
		{"rolesanywhere.amazonaws.com", "RolesAnywhere", "AWSRolesAnywhereServicePolicy", false},
		{"s3-outposts.amazonaws.com", "S3OnOutposts", "AWSS3OnOutpostsServiceRolePolicy", false},
		{"sagemaker.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_SageMakerEndpoint", "AWSApplicationAutoscalingSageMakerEndpointPolicy", false},
		{"securityhub.amazonaws.com", "SecurityHub", "AWSSecurityHubServiceRolePolicy", false},
		{"servicecatalog-appregistry.amazonaws.com", "AWSServiceCatalogAppRegistry", "AWSServiceCatalogAppRegistryServiceRolePolicy", false},
		{"ses.amazonaws.com", "AmazonSES", "AmazonSESServiceRolePolicy", false},
		{"shield.amazonaws.com", "AWSShield", "AWSShieldServiceRolePolicy", false},
		{"spot.amazonaws.com", "EC2Spot", "AWSEC2SpotServiceRolePolicy", false},
		{"spotfleet.amazonaws.com", "EC2SpotFleet", "AWSEC2SpotFleetServiceRolePolicy", false},
		{"ssm-incidents.amazonaws.com", "IncidentManager", "AWSIncidentManagerServiceRolePolicy", false},
		{"ssm-quicksetup.amazonaws.com", "SSMQuickSetup", "SSMQuickSetupRolePolicy", false},
		{"ssm.amazonaws.com", "AmazonSSM", "AmazonSSMServiceRolePolicy", false},
		{"sso.amazonaws.com", "SSO", "AWSSSOServiceRolePolicy", false},
		{"storage-lens.s3.amazonaws.com", "S3StorageLens", "S3StorageLensServiceRolePolicy", false},
		{"support.amazonaws.com", "Support", "AWSSupportServiceRolePolicy", false},
		{"transitgateway.amazonaws.com", "VPCTransitGateway", "AWSVPCTransitGatewayServiceRolePolicy", false},
		{"trustedadvisor.amazonaws.com", "TrustedAdvisor", "AWSTrustedAdvisorServiceRolePolicy", false},
		{"vpcorigin.cloudfront.amazonaws.com", "CloudFrontVPCOrigin", "AWSCloudFrontVPCOriginServiceRolePolicy", false},
		{"waf-regional.amazonaws.com", "WAFRegionalLogging", "WAFRegionalLoggingServiceRolePolicy", false},
		{"waf.amazonaws.com", "WAFLogging", "WAFLoggingServiceRolePolicy", false},
		{"wafv2.amazonaws.com", "WAFV2Logging", "WAFV2LoggingServiceRolePolicy", false},
		{"workspaces.application-autoscaling.amazonaws.com", "ApplicationAutoScaling_WorkSpacesPool", "AWSApplicationAutoscalingWorkSpacesPoolPolicy", false},
	}
}

// linkedRole reads the role and service in a request. Errors: InvalidInput, ValidationError.
func linkedRole(in *awsiam.CreateServiceLinkedRoleInput) (role fsm.Role, service linkedService, err error) {
	name, err := param.Required(in.AWSServiceName, "aWSServiceName", 128)
	if err != nil {
		return role, service, err
	}
	services := linkedServices()
	i := slices.IndexFunc(services, func(l linkedService) bool { return l.name == name })
	if i < 0 {
		return role, service, param.InvalidInput("Service name %s is not valid: no service of that name has service-linked roles.", name)
	}
	service = services[i]
	role = fsm.Role{
		Name: linkedPrefix + service.role, Path: linkedPath + name + "/", MaxSession: linkedSession, ServiceLinked: name,
		Trust: fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":%q},"Action":"sts:AssumeRole"}]}`, name),
	}
	if in.CustomSuffix != nil {
		suffix, err := param.Name(in.CustomSuffix, "customSuffix", 64)
		if err != nil {
			return role, service, err
		}
		if !service.suffix {
			return role, service, param.InvalidInput("Custom suffix is not allowed for %s", name)
		}
		role.Name += "_" + suffix
	}
	if len(role.Name) > maxLinkedName {
		return role, service, param.InvalidInput("Role name %s is longer than %d characters.", role.Name, maxLinkedName)
	}
	role.Description, err = validDescription(in.Description)
	return role, service, err
}

// CreateServiceLinkedRole creates the role that a service acts with in the account. Errors: InvalidInput, also if the name is
// taken, LimitExceeded.
func (s *Service) CreateServiceLinkedRole(ctx context.Context, c *principal.Caller, in *awsiam.CreateServiceLinkedRoleInput) (*awsiam.CreateServiceLinkedRoleOutput, error) {
	role, service, err := linkedRole(in)
	if err != nil {
		return nil, err
	}
	id, err := s.newID(fsm.RoleEntity.Prefix(), entityIDLength)
	if err != nil {
		return nil, err
	}
	role.Account, role.ID, role.Created = fsm.AccountID(c.Account), fsm.EntityID(id), s.cfg.Clock().Unix()
	attach := awspolicy.ARNPrefix + strings.TrimPrefix(linkedPath, "/") + service.policy
	if !isManaged(attach) {
		attach = ""
	}
	err = s.decide(ctx, c, role.Name, func(v *fsm.View) (fsm.Command, error) {
		if _, taken := fsm.RoleByName(v, role.Account, role.Name); taken {
			return nil, param.InvalidInput("Service role name %s has been taken in this account, please try a different suffix.", role.Name)
		}
		return &fsm.CreateRole{Role: role, Attach: attach}, nil
	})
	if err != nil {
		return nil, err
	}
	out := roleOut(role, role.Trust)
	out.Description = operation.Optional(role.Description)
	return &awsiam.CreateServiceLinkedRoleOutput{Role: &out}, nil
}

// EnsureLinkedRole creates an account's default role for one of Hive's services, unless it exists. Errors:
// LimitExceeded, and InvalidInput if another role has its name.
func (s *Service) EnsureLinkedRole(ctx context.Context, account fsm.AccountID, service string) error {
	exists := false
	find := func(v *fsm.View) error {
		_, exists = fsm.RoleByARN(v, account, principal.LinkedRoleARN(string(account), service))
		return nil
	}
	if err := s.read(ctx, find); err != nil || exists {
		return err
	}
	in := &awsiam.CreateServiceLinkedRoleInput{
		AWSServiceName: &service, Description: aws.String("The default service-linked role of " + service + "."),
	}
	_, refused := s.CreateServiceLinkedRole(ctx, &principal.Caller{Account: string(account), ARN: service}, in)
	if err := s.read(ctx, find); err != nil || exists { // another request may have been faster
		return err
	}
	return refused
}

func isManaged(arn string) bool {
	_, ok := awspolicy.ByARN(arn)
	return ok
}

// DeleteServiceLinkedRole deletes a service-linked role and returns the id of a task. The task is complete at once. A
// service creates its default role again when it needs it. Errors: NoSuchEntity.
func (s *Service) DeleteServiceLinkedRole(ctx context.Context, c *principal.Caller, in *awsiam.DeleteServiceLinkedRoleInput) (*awsiam.DeleteServiceLinkedRoleOutput, error) {
	var role fsm.Role
	var attached []fsm.PolicyAttachment
	err := s.read(ctx, func(v *fsm.View) (err error) {
		if role, err = roleIn(v, c, in.RoleName); err != nil {
			return err
		}
		if role.ServiceLinked == "" {
			return fsm.Refuse(fsm.ErrNotFound, "role", role.Name)
		}
		attached = fsm.AttachedPoliciesOf(v, role.Account, role.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	task, err := s.newUUID()
	if err != nil {
		return nil, err
	}
	task = "task" + linkedPath + role.ServiceLinked + "/" + role.Name + "/" + task
	var steps []fsm.Command
	for _, a := range attached {
		steps = append(steps, &fsm.DetachPolicy{Account: role.Account, Owner: role.ID, ARN: a.ARN})
	}
	steps = append(steps, &fsm.DeleteRole{Account: role.Account, ID: role.ID},
		&fsm.PutJob{Job: fsm.Job{Account: role.Account, Type: fsm.RoleDeletion, ID: task, Created: s.cfg.Clock().Unix()}})
	for _, step := range steps {
		if err := s.propose(ctx, c, step, role.Name); err != nil {
			return nil, err
		}
	}
	return &awsiam.DeleteServiceLinkedRoleOutput{DeletionTaskId: aws.String(task)}, nil
}

// GetServiceLinkedRoleDeletionStatus returns the status of a deletion task. Errors: NoSuchEntity.
func (s *Service) GetServiceLinkedRoleDeletionStatus(ctx context.Context, c *principal.Caller, in *awsiam.GetServiceLinkedRoleDeletionStatusInput) (*awsiam.GetServiceLinkedRoleDeletionStatusOutput, error) {
	task, err := param.Required(in.DeletionTaskId, "deletionTaskId", 1000)
	if err != nil {
		return nil, err
	}
	err = s.read(ctx, func(v *fsm.View) error {
		if _, ok := fsm.JobOf(v, fsm.AccountID(c.Account), fsm.RoleDeletion, task); !ok {
			return fsm.Refuse(fsm.ErrNotFound, "deletion-task", task)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.GetServiceLinkedRoleDeletionStatusOutput{Status: types.DeletionTaskStatusTypeSucceeded}, nil
}
