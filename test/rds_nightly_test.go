//go:build system && nightly

package test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/test/rig"
)

// rdsSite is a tenant that uses RDS with the aws CLI and psql, from a client outside of the cluster.
type rdsSite struct {
	*endpointSite
	lab *lab
}

// rdsFunctions are what the tenant's scripts can call.
const rdsFunctions = `
aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" --output text "$@"; }
field() { aws rds describe-db-instances --db-instance-identifier "$1" --query "DBInstances[0].$2"; }
status() { field "$1" '[DBInstanceStatus, StatusInfos[0].Message]' | sed 's/\tNone//'; }
password() {
  aws secretsmanager get-secret-value --secret-id "$(field "$1" MasterUserSecret.SecretArn)" --query SecretString | cut -d'"' -f8
}
login() { # login NAME PASSWORD stores how sql connects
  address=$(aws ec2 describe-network-interfaces --filters Name=description,Values=RDSNetworkInterface \
    "Name=group-id,Values=$(field "$1" 'VpcSecurityGroups[0].VpcSecurityGroupId')" --query 'NetworkInterfaces[0].Association.PublicIp')
  echo "host=$(field "$1" Endpoint.Address) hostaddr=$address user=shop password=$2 dbname=shop connect_timeout=60" \
    "sslmode=verify-full sslrootcert=rds.pem" >"$1.login"
}
sql() { psql "$(cat "$1.login") ${3:-}" -XqAt -c "$2"; }
open() { # prints a new security group that admits PostgreSQL's clients
  group=$(aws ec2 create-security-group --group-name "$1" --description "$1" --query GroupId)
  aws ec2 authorize-security-group-ingress --group-id "$group" --protocol tcp --port 5432 --cidr 0.0.0.0/0 >/dev/null
  echo "$group"
}
`

func (s *rdsSite) run(script string) string {
	s.t.Helper()
	out, err := s.try(". ./functions\n" + script)
	must(s.t, err)
	return strings.TrimSpace(out)
}

func (s *rdsSite) want(script, want string) {
	s.t.Helper()
	if got := s.run(script); got != want {
		s.t.Errorf("%s printed %q, want %q", script, got, want)
	}
}

func (s *rdsSite) refused(script, words string) {
	s.t.Helper()
	out, err := s.try(". ./functions\n" + script)
	refused(s.t, out, err, words)
}

func (s *rdsSite) await(script, want string) {
	s.t.Helper()
	s.awaitSlowly(". ./functions\n"+script, want)
}

// TestRDSRunsPostgreSQL follows one database through its life, on three nodes in three zones.
// At the end, the cluster is restored on three other hosts.
//
//hive:test databases 20m
func TestRDSRunsPostgreSQL(t *testing.T) {
	s := &rdsSite{endpointSite: newEndpointSite(t, 6)}
	s.lab = newLab(t, 3, s.options, func(o *rig.Options) {
		o.Zones, o.Init = 3, []string{"--floating-address", s.floating, "--address-pool", s.net + ".32/28"}
	})
	buildDatabaseImage(t, s.lab.Nodes[0])
	_, k := tenant(t, s.lab.Nodes[0], "shop")
	s.env = slices.Concat(s.env, k.env(), []string{"AWS_ENDPOINT_URL=http://" + s.floating + ":9999"})
	s.write("functions", rdsFunctions)
	s.awaitHolder(-1)

	s.create()
	s.rotate()
	s.modify()
	s.failOver()
	s.restore()
	s.restoreCluster()
	s.deleteAccounts()
}

func (s *rdsSite) deleteAccounts() {
	s.hive(s.lab.Nodes[0], "account", "delete", "shop", "--force", "--yes")
	s.hive(s.lab.Nodes[0], "account", "delete", "hive-rds", "--force", "--yes")
}

func (s *rdsSite) create() {
	s.run(`curl -fsS -o rds.pem "$AWS_ENDPOINT_URL/-/rds/global-bundle.pem"
		aws rds create-db-parameter-group --db-parameter-group-name shop --db-parameter-group-family postgres17 --description shop
		aws rds create-db-instance --db-instance-identifier shop --engine postgres --db-instance-class db.t3.micro \
			--allocated-storage 5 --db-name shop --master-username shop --manage-master-user-password --multi-az \
			--storage-encrypted --kms-key-id "$(aws kms create-key --query KeyMetadata.Arn)" --db-parameter-group-name shop \
			--publicly-accessible --vpc-security-group-ids "$(open shop)" --enable-cloudwatch-logs-exports postgresql`)
	s.await("status shop", "available")
	s.run(`login shop "$(password shop)"; sql shop 'CREATE EXTENSION pg_stat_statements; CREATE TABLE orders (id int PRIMARY KEY)'`)
	s.refused("sql shop 'SELECT 1' sslmode=disable", "no encryption")
	s.refused("sql shop 'SELECT 1' user=rdsadmin", "rejects connection")
	s.refused(`sql shop "COPY orders TO PROGRAM 'id'"`, "permission denied")
	s.refused("sql shop 'GRANT pg_execute_server_program TO shop'", "permission denied")
	s.want("aws ec2 describe-instances; aws ec2 describe-volumes; aws s3 ls", "")
	out, err := s.lab.Nodes[0].Command(soon(s.t), "account", "delete", "hive-rds", "--force", "--yes")
	if err == nil || !strings.Contains(err.Error(), "stores the DB instances") {
		s.t.Fatalf("deleting the account of RDS: %s, %v", out, err)
	}
}

// rotate replaces the master password, and the cluster's keys, on which the backups depend.
func (s *rdsSite) rotate() {
	s.run(`aws secretsmanager rotate-secret --secret-id "$(field shop MasterUserSecret.SecretArn)"`)
	s.await("field shop MasterUserSecret.SecretStatus", "active")
	s.refused("sql shop 'SELECT 1'", "password authentication failed")
	s.want(`login shop "$(password shop)"; sql shop 'SELECT 1'`, "1")
	s.hive(s.lab.Nodes[0], "key", "rotate", "all", "--end-sessions", "--yes")
}

func (s *rdsSite) modify() {
	const setParameters = "aws rds modify-db-parameter-group --db-parameter-group-name shop --parameters "
	s.run(setParameters + `ParameterName=work_mem,ParameterValue=8192,ApplyMethod=immediate \
			ParameterName=shared_buffers,ParameterValue=100000000,ApplyMethod=pending-reboot
		aws rds modify-db-instance --db-instance-identifier shop --allocated-storage 8 --apply-immediately`)
	s.await("field shop '[DBInstanceStatus, DBParameterGroups[0].ParameterApplyStatus]'", "available\tpending-reboot")
	s.want("sql shop 'SHOW work_mem'", "8MB")
	s.await(`aws cloudwatch get-metric-statistics --namespace AWS/RDS --metric-name FreeStorageSpace --statistics Maximum --period 60 \
		--dimensions Name=DBInstanceIdentifier,Value=shop --start-time "$(date -Is -d -1hour)" --end-time "$(date -Is -d 1min)" `+
		"--query 'max(Datapoints[].Maximum) > `7000000000`'", "True")
	s.await(`aws logs filter-log-events --log-group-name /aws/rds/instance/shop/postgresql --filter-pattern '"password authentication failed"' \
		--query 'length(events)'`, "1")
	s.want(`file=$(aws rds describe-db-log-files --db-instance-identifier shop --query 'DescribeDBLogFiles[].LogFileName')
		for name in $file; do aws rds download-db-log-file-portion --db-instance-identifier shop --log-file-name "$name" --starting-token 0; done |
		grep -c 'password authentication failed'`, "1")
}

// failOver loses the database's node while a client writes. The pending shared_buffers cannot be allocated, which must
// not keep the database down.
func (s *rdsSite) failOver() {
	const writer = `for ((i = 1; ; i++)); do echo "INSERT INTO orders VALUES ($i) RETURNING id;"; done |
		psql "$(cat shop.login) tcp_user_timeout=10000" -XqAt >acknowledged 2>/dev/null || :`
	zone, host, written := s.run("field shop AvailabilityZone"), hostOfDatabase(s.t, s.lab, "shop"), make(chan error)
	go func() { written <- second(s.try(writer)) }()
	s.await("[ $(wc -l <acknowledged) -gt 300 ] && echo writing", "writing")
	lost := time.Now()
	s.loseHost(s.lab, host)
	s.await("sql shop 'SELECT 1' connect_timeout=3", "1")
	s.t.Logf("the database answered %s after its node was lost", time.Since(lost).Round(time.Second))
	must(s.t, <-written)
	s.want(`last=$(tail -1 acknowledged); sql shop "SELECT count(*) = $last FROM orders WHERE id <= $last"`, "t")
	if now := s.run("field shop AvailabilityZone"); now == zone {
		s.t.Errorf("it still runs in %s", zone)
	}
	s.reviveHost(s.lab, host)
	s.run("aws rds reset-db-parameter-group --db-parameter-group-name shop --reset-all-parameters")
}

// restore undoes a mistake twice: by a point in time, and by a snapshot.
func (s *rdsSite) restore() {
	rows := s.run(`aws rds create-db-snapshot --db-instance-identifier shop --db-snapshot-identifier before >/dev/null
		password shop >password; sql shop 'SELECT count(*) FROM orders'`)
	s.await("aws rds describe-db-snapshots --query 'DBSnapshots[0].Status'", "available")
	s.run(`sql shop "SELECT to_json(date_trunc('second', now()))" | tr -d '"' >before; sql shop 'SELECT pg_sleep(1); DROP TABLE orders'`)
	s.await(`[ "$(date +%s -d "$(field shop LatestRestorableTime)")" -gt "$(date +%s -d "$(cat before)")" ] && echo archived`, "archived")
	s.run(`aws rds stop-db-instance --db-instance-identifier shop
		aws rds restore-db-instance-to-point-in-time --source-db-instance-identifier shop --target-db-instance-identifier earlier \
			--restore-time "$(cat before)" --publicly-accessible --vpc-security-group-ids "$(open earlier)"
		aws rds restore-db-instance-from-db-snapshot --db-snapshot-identifier before --db-instance-identifier copy \
			--allocated-storage 9 --publicly-accessible --vpc-security-group-ids "$(open copy)"`)
	for _, name := range []string{"copy", "earlier"} {
		s.await("status "+name, "available")
		s.want("login "+name+` "$(cat password)"; sql `+name+" 'SELECT count(*) FROM orders'", rows)
	}
	s.await("status shop", "stopped")
	s.run(`aws rds modify-db-instance --db-instance-identifier shop --db-instance-class db.t3.small --apply-immediately
		aws rds start-db-instance --db-instance-identifier shop`)
	s.await("status shop", "available")
	s.want(`login shop "$(cat password)"; sql shop 'SHOW shared_buffers'`, "512MB")
	s.await("for name in copy earlier; do field $name LatestRestorableTime; done | grep -c T", "2")
}

// restoreDeleted deletes the database with its automated backups, and restores only it from the cluster's backup.
func (s *rdsSite) restoreDeleted(keyFile string) {
	s.run("aws rds delete-db-instance --db-instance-identifier shop --skip-final-snapshot")
	s.await("aws rds describe-db-instances", "")
	s.hive(s.lab.Nodes[0], "backup", "restore-resource", "database", "shop", "--from", s.dir+"/backups", "--key", keyFile)
	s.await("status shop", "available")
	s.want(`login shop "$(password shop)"; sql shop 'SELECT count(*) FROM saved'`, "1000")
	s.want("aws rds describe-db-snapshots --query 'DBSnapshots[].DBSnapshotIdentifier'", "before")
}

// restoreCluster replaces the cluster by one from its backup, in which the database has its rows and continues its backups.
func (s *rdsSite) restoreCluster() {
	original := s.lab.Nodes[0]
	s.run(`aws rds delete-db-instance --db-instance-identifier earlier --skip-final-snapshot
		aws rds delete-db-instance --db-instance-identifier copy --skip-final-snapshot
		sql shop "CREATE TABLE saved AS SELECT generate_series(1, 1000)"`)
	keyFile := s.write("backup.key", s.hive(original, "backup", "key"))
	s.hive(original, "backup", "create", "--data", "--to", s.dir+"/backups")
	s.restoreDeleted(keyFile)
	s.hive(original, "cluster", "settings", "endpoint.address=")
	s.deleteAccounts()

	l := &lab{dir: shortDir(s.t)}
	l.Cluster = rig.Made(rig.Options{
		Bin: original.Bin, Dir: l.dir, Nodes: 3, IPs: s.addrs()[3:], Wrap: func(i int) []string { return s.wrap(3 + i) },
	}, s.lab.AccessKey, s.lab.Secret)
	s.t.Cleanup(func() { end(s.t, l.Cluster); clearAfter(s.t, l) })
	ctx, cancel := context.WithTimeout(s.t.Context(), 4*patience)
	defer cancel()
	must(s.t, l.Restore(ctx, s.dir+"/backups", keyFile))
	s.lab = l
	s.hive(l.Nodes[0], "backup", "promote", "--yes")
	s.awaitHolder(-1)

	s.await("status shop", "stopped")
	s.run("aws rds start-db-instance --db-instance-identifier shop")
	s.await("status shop", "available")
	s.want(`login shop "$(password shop)"; date +%s >restored; sql shop 'SELECT count(*) FROM saved'`, "1000")
	s.await(`[ "$(date +%s -d "$(field shop LatestRestorableTime)")" -gt "$(cat restored)" ] && echo archived`, "archived")
}
