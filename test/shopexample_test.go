//go:build system && clients

package test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

const shopRequest = "curl -fsS -m 8 --cacert ca.pem https://" + webExampleHost

// TestTheShopExampleKeepsEveryOrder applies docs/examples/shop, loses the database's node under load, and then restores
// the database to an earlier time.
//
//hive:test databases 20m opentofu
func TestTheShopExampleKeepsEveryOrder(t *testing.T) {
	w := newWebExample(t, "shop")
	buildDatabaseImage(t, w.lab.Nodes[0])
	must(t, second(command(t, []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-ldflags=-s -w", "-o", w.dir+"/shop", "../docs/examples/shop/app")))
	began := time.Now()
	w.apply()
	t.Logf("applied in %s", time.Since(began).Round(time.Second))
	w.awaitSlowly(shopRequest+"/orders", "{}")
	w.run("tofu plan -no-color -detailed-exitcode")
	alarms := w.subscribeToAlarms()

	orders := w.orderThroughAFailover()
	w.awaitSlowly(shopRequest+"/orders | tee orders.json | grep -c false || :", "0")
	var stored map[string]bool
	must(t, json.Unmarshal([]byte(w.run("cat orders.json")), &stored))
	uploads := w.aws(`s3 ls "s3://$(aws --endpoint-url "$AWS_ENDPOINT_URL" s3 ls | grep -o 'shop-.*')/uploads/"`) + "\n"
	for _, id := range orders {
		if !stored[id] || !strings.Contains(uploads, " "+id+"\n") {
			t.Errorf("order %s was acknowledged, but is not processed or has no upload", id)
		}
	}
	t.Logf("%d orders were acknowledged, and %d are processed", len(orders), len(stored))
	w.awaitAWS("sqs receive-message --wait-time-seconds 5 --queue-url "+alarms+" --query 'Messages[0].Body' | grep -o shop-errors | head -1", "shop-errors")

	w.restoreAMinuteEarlier(len(stored))
	w.run("tofu destroy -no-color -auto-approve")
}

func (w *webExample) subscribeToAlarms() (queue string) {
	queue = w.aws("sqs create-queue --queue-name alarms --query QueueUrl")
	arn := w.aws("sqs get-queue-attributes --attribute-names QueueArn --query Attributes.QueueArn --queue-url " + queue)
	policy := `{"Statement":{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},"Action":"sqs:SendMessage","Resource":"` + arn + `"}}`
	w.aws("sqs set-queue-attributes --queue-url " + queue + " --attributes file://" + w.write("queue.json", fmt.Sprintf(`{"Policy":%q}`, policy)))
	w.aws("sns subscribe --protocol sqs --notification-endpoint " + arn + " --topic-arn " + w.aws("sns list-topics --query 'Topics[0].TopicArn'"))
	return queue
}

// orderThroughAFailover returns the orders that were acknowledged to three clients, which repeat failed requests.
func (w *webExample) orderThroughAFailover() []string {
	clients := make(chan error)
	go func() {
		clients <- second(w.try(`for client in a b c; do
			for ((i = 0; ; i++)); do
				[ ! -e enough ] || break
				until ` + shopRequest + `/orders/$client$i -X PUT -d upload 2>/dev/null; do sleep 1; done
				echo $client$i >>acknowledged
			done &
		done; wait`))
	}()
	more := func(n int) {
		have := w.run("touch acknowledged; wc -l <acknowledged")
		w.awaitSlowly(fmt.Sprintf("[ $(wc -l <acknowledged) -gt $((%s + %d)) ] && echo ordering", have, n), "ordering")
	}
	more(100)
	host, lost := hostOfDatabase(w.t, w.lab, "shop"), time.Now()
	w.loseHost(w.lab, host)
	more(10)
	w.t.Logf("orders were taken again %s after the database's node was lost", time.Since(lost).Round(time.Second))
	more(100)
	w.run("touch enough")
	must(w.t, <-clients)
	w.reviveHost(w.lab, host)
	return strings.Fields(w.run("cat acknowledged"))
}

// restoreAMinuteEarlier places an order by mistake, and restores the database to a minute before that.
func (w *webExample) restoreAMinuteEarlier(orders int) {
	const describe = `aws --endpoint-url "$AWS_ENDPOINT_URL" --output text rds describe-db-instances --db-instance-identifier `
	before := time.Now()
	time.Sleep(time.Minute) // the distance between the two times
	w.awaitSlowly(shopRequest+"/orders/mistake -X PUT && echo placed", "placed")
	w.awaitSlowly(fmt.Sprintf(`[ "$(date +%%s -d "$(%s shop --query 'DBInstances[0].LatestRestorableTime')")" -gt %d ] && echo archived`,
		describe, time.Now().Unix()), "archived")

	group := w.aws("ec2 describe-security-groups --filters Name=group-name,Values=default Name=vpc-id,Values=" +
		w.aws("ec2 describe-vpcs --filters Name=is-default,Values=true --query 'Vpcs[0].VpcId'") + " --query 'SecurityGroups[0].GroupId'")
	w.aws("ec2 authorize-security-group-ingress --protocol tcp --port 5432 --cidr 0.0.0.0/0 --group-id " + group)
	w.aws("rds restore-db-instance-to-point-in-time --source-db-instance-identifier shop --target-db-instance-identifier earlier " +
		"--publicly-accessible --restore-time " + before.UTC().Format(time.RFC3339))
	w.awaitSlowly(describe+"earlier --query 'DBInstances[0].DBInstanceStatus'", "available")
	address := w.aws("ec2 describe-network-interfaces --filters Name=group-id,Values=" + group + " --query 'NetworkInterfaces[0].Association.PublicIp'")
	password := w.aws(`secretsmanager get-secret-value --query SecretString --secret-id "$(` + describe +
		`shop --query 'DBInstances[0].MasterUserSecret.SecretArn')" | cut -d'"' -f8`)
	got := w.run(fmt.Sprintf(`psql 'host=%s user=shop password=%s' -XAtc "SELECT count(*), bool_or(id = 'mistake') FROM orders"`, address, password))
	if want := fmt.Sprint(orders, "|f"); got != want {
		w.t.Errorf("the restored database has %s, want %s", got, want)
	}
	w.aws("rds delete-db-instance --db-instance-identifier earlier --skip-final-snapshot")
}
