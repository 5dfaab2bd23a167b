package main

import (
	"errors"

	"github.com/urfave/cli/v2"

	"hive/node/cluster"
)

const (
	version = cluster.Version
	apiPort = cluster.APIPort
)

const description = `Try it on this host:
  hive dev start
  eval "$(hive dev env)"
  hive aws s3 mb s3://first

Create a three-node cluster:
  first host:   hive init --region ap-southeast-2 --node node1 --nodes 3
  other hosts:  the join command printed by hive init
  any host:     hive status

Every command accepts --help and --output json.`

func commands() []*cli.Command {
	return []*cli.Command{
		devCommand(), setupCommand(), initCommand(), joinCommand(), adminCommand(), tokenCommand(),
		startCommand(), runCommand(), stopCommand(), configCommand(), clusterCommand(), nodeCommand(), raftCommand(),
		indexCommand(),
		upgradeCommand(), backupCommand(), recoverCommand(), statusCommand(), alertCommand(), doctorCommand(), topCommand(),
		metricsCommand(), usageCommand(), eventsCommand(), logLevelCommand(), debugCommand(),
		instanceCommand(), imageCommand(), volumeCommand(), isoCommand(), rdsCommand(),
		s3Command(), diskCommand(), placementCommand(), scrubCommand(), unreadableCommand(),
		replicationCommand(), replicationTargetCommand(), notificationTargetCommand(),
		networkCommand(),
		accountCommand(), awsCommand(), consoleCommand(), auditCommand(), keyCommand(), kmsCommand(),
		loginCommand(), ssoCommand(), issuerCommand(), certificateCommand(),
		completionCommand(), versionCommand(), manualCommand(), execGuestCommand(), keepLeasesCommand(),
		databaseAgentCommand(),
		runProxyCommand(),
	}
}

func isBadInput(err error) bool { return errors.Is(err, cluster.ErrBadInput) }
