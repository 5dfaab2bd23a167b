package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hive/test/rig"
)

// natsCommand makes this program a NATS server, with the file that follows as its configuration.
const natsCommand = "nats-server"

func serveNATS(config string) error {
	options, err := server.ProcessConfigFile(config)
	if err != nil {
		return err
	}
	s, err := server.NewServer(options)
	if err != nil {
		return err
	}
	s.Start()
	s.WaitForShutdown()
	return nil
}

const natsConfig = `
server_name: n%[1]d
listen: 127.0.0.1:1422%[1]d
jetstream { store_dir: %[2]q, sync_interval: always }
cluster { name: bench, listen: 127.0.0.1:1622%[1]d, routes: [nats://127.0.0.1:16220, nats://127.0.0.1:16221, nats://127.0.0.1:16222] }
`

// jetStream is a work queue with three replicas that sync every write. It uses neither TLS nor encryption at rest.
type jetStream struct {
	running   []*os.Process
	servers   []rig.Proc
	clients   []jetstream.JetStream
	consumers []jetstream.Consumer
	body      []byte
}

// startJetStream returns a value that must be stopped, even with an error.
func (b *bench) startJetStream(ctx context.Context, dir string) (*jetStream, error) {
	js := &jetStream{body: []byte(messageBody())}
	for i := range 3 {
		if err := js.startServer(filepath.Join(dir, fmt.Sprint(i)), i); err != nil {
			return js, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := range queueClients {
		if err := rig.AwaitPromptly(ctx, "JetStream", func(ctx context.Context) error { return js.connect(ctx, i%3) }); err != nil {
			return js, err
		}
	}
	return js, nil
}

func (js *jetStream) startServer(dir string, i int) error {
	self, err := os.Executable()
	config := filepath.Join(dir, "nats.conf")
	err = errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(config, fmt.Appendf(nil, natsConfig, i, dir), 0o600))
	if err != nil {
		return err
	}
	cmd := exec.Command(self, natsCommand, config)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	js.running, js.servers = append(js.running, cmd.Process), append(js.servers, rig.Proc(cmd.Process.Pid))
	return nil
}

func (js *jetStream) connect(ctx context.Context, node int) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := nats.Connect(fmt.Sprint("nats://127.0.0.1:1422", node))
	if err != nil {
		return err
	}
	var consumer jetstream.Consumer
	client, err := jetstream.New(conn, jetstream.WithPublishAsyncTimeout(requestTime))
	if err == nil {
		_, err = client.CreateStream(ctx, jetstream.StreamConfig{Name: queueName, Replicas: 3, Retention: jetstream.WorkQueuePolicy})
	}
	if err == nil {
		consumer, err = client.CreateConsumer(ctx, queueName, jetstream.ConsumerConfig{Durable: "workers"})
	}
	if err != nil {
		conn.Close()
		return err
	}
	js.clients, js.consumers = append(js.clients, client), append(js.consumers, consumer)
	return nil
}

func (js *jetStream) stop() (err error) {
	for _, c := range js.clients {
		c.Conn().Close()
	}
	for _, p := range js.running {
		killErr := p.Kill()
		_, waitErr := p.Wait()
		err = errors.Join(err, killErr, waitErr)
	}
	return err
}

func (js *jetStream) send(client int) (err error) {
	var sent [batchSize]jetstream.PubAckFuture
	for i := range sent {
		if sent[i], err = js.clients[client].PublishAsync(queueName, js.body); err != nil {
			return err
		}
	}
	for _, future := range sent {
		select {
		case <-future.Ok():
		case err := <-future.Err():
			return err
		}
	}
	return nil
}

// consume waits only for the last acknowledgement, because the server handles them in order.
func (js *jetStream) consume(client int) (int, error) {
	batch, err := js.consumers[client].FetchNoWait(batchSize)
	if err != nil {
		return 0, err
	}
	var all []jetstream.Msg
	for m := range batch.Messages() {
		all = append(all, m)
	}
	if err := batch.Error(); err != nil || len(all) == 0 {
		return 0, err
	}
	for _, m := range all[:len(all)-1] {
		if err := m.Ack(); err != nil {
			return 0, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTime)
	defer cancel()
	return len(all), all[len(all)-1].DoubleAck(ctx)
}
