package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"hive/test/rig"
)

const (
	queueClients = 32
	batchSize    = 10
	messageSize  = 1024
	queueName    = "bench"
)

// broker is a queue with three synced replicas. Each client has a number and is used by one goroutine.
type broker interface {
	send(client int) error
	// consume receives up to a batch, acknowledges it and returns its size.
	consume(client int) (int, error)
}

// messageBody is text that does not compress well.
func messageBody() string { return base64.StdEncoding.EncodeToString(noise(messageSize))[:messageSize] }

// queues compares SQS with JetStream, each as three processes.
func (b *bench) queues(ctx context.Context) error {
	fmt.Fprint(b.out, "\n### Queues\n\n",
		"| server | work | messages/s | p50 ms | p99 ms | CPU µs per message | heap MiB | resident MiB |\n",
		"| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	s, err := b.startHive(ctx, b.bin, filepath.Join(b.dir, "sqs"), 3)
	if err != nil {
		return err
	}
	q, err := newSQS(s)
	if err == nil {
		err = b.measureBroker(ctx, "Hive", q, s.servers)
	}
	if err := errors.Join(err, closeClients(q.clients), s.stop()); err != nil {
		return err
	}
	js, err := b.startJetStream(ctx, filepath.Join(b.dir, "jetstream"))
	if err == nil {
		err = b.measureBroker(ctx, "JetStream", js, js.servers)
	}
	return errors.Join(err, js.stop())
}

func (b *bench) measureBroker(ctx context.Context, name string, q broker, servers []rig.Proc) error {
	send := func(client int) (int, error) { return batchSize, q.send(client) }
	pass := func(client int) (int, error) {
		if err := q.send(client); err != nil {
			return 0, err
		}
		return q.consume(client)
	}
	for _, step := range []struct {
		name    string
		batch   func(client int) (int, error)
		time    time.Duration
		batches int
	}{
		{"send, receive and delete", pass, 8 * b.cell, 0},
		{fmt.Sprint("send ", b.backlog/10), send, time.Hour, b.backlog / 10 / batchSize},
		{fmt.Sprint("send up to ", b.backlog), send, time.Hour, b.backlog * 9 / 10 / batchSize},
		{"receive and delete from those", q.consume, 4 * b.cell, b.backlog / 2 / batchSize},
	} {
		var messages atomic.Int64
		r, err := measure(ctx, servers, work{
			op: step.name, conc: queueClients, time: step.time, max: step.batches, clients: make([]*client, queueClients),
			requests: func(_ *client, worker, _ int) error {
				n, err := step.batch(worker)
				messages.Add(int64(n))
				return err
			},
		})
		if err != nil {
			return err
		}
		heap, err := largestHeap(servers)
		if err != nil {
			return err
		}
		n := float64(messages.Load())
		fmt.Fprintf(b.out, "| %s | %s | %s | %s | %s | %s | %d | %d |\n", name, step.name, digits(n/r.wall.Seconds()),
			digits(ms(r.p50)), digits(ms(r.p99)), digits(1000*ms(r.cpu)*float64(r.ops)/n), heap>>20, r.largest>>20)
	}
	return nil
}

// largestHeap returns the memory of the largest server without the files that it maps, which the kernel can evict.
func largestHeap(servers []rig.Proc) (largest int64, err error) {
	for _, s := range servers {
		anonymous, err := s.Memory("RssAnon")
		if err != nil {
			return 0, err
		}
		largest = max(largest, anonymous)
	}
	return largest, nil
}

// sqsBroker speaks SQS's JSON protocol over HTTPS, with a queue that has the default settings.
type sqsBroker struct {
	clients []*client
	batch   []byte
}

func newSQS(s *subject) (*sqsBroker, error) {
	q := &sqsBroker{}
	for i := range queueClients {
		q.clients = append(q.clients, s.client(i))
	}
	bodies := make([][]byte, batchSize)
	for i := range bodies {
		bodies[i] = []byte(messageBody())
	}
	q.batch = entries("MessageBody", bodies)
	_, err := q.call(0, "CreateQueue", []byte(`{"QueueName":"`+queueName+`"}`))
	return q, err
}

func entries(member string, values [][]byte) []byte {
	all := make([][]byte, len(values))
	for i, value := range values {
		all[i] = fmt.Appendf(nil, `{"Id":"%d",%q:"%s"}`, i, member, value)
	}
	return fmt.Appendf(nil, `{"QueueUrl":%q,"Entries":[%s]}`, queueName, bytes.Join(all, []byte(",")))
}

func (q *sqsBroker) call(client int, op string, body []byte) ([]byte, error) {
	answer, err := q.clients[client].do(ask{method: "POST", path: "/", service: "sqs", target: "AmazonSQS." + op, body: body})
	if err == nil && bytes.Contains(answer, []byte(`"SenderFault"`)) {
		err = fmt.Errorf("%s: %s", op, answer)
	}
	return answer, err
}

func (q *sqsBroker) send(client int) error {
	_, err := q.call(client, "SendMessageBatch", q.batch)
	return err
}

func (q *sqsBroker) consume(client int) (int, error) {
	answer, err := q.call(client, "ReceiveMessage", []byte(`{"QueueUrl":"`+queueName+`","MaxNumberOfMessages":10}`))
	handles := bytes.Split(answer, []byte(`"ReceiptHandle":"`))[1:]
	if err != nil || len(handles) == 0 {
		return 0, err
	}
	for i := range handles {
		handles[i], _, _ = bytes.Cut(handles[i], []byte(`"`))
	}
	_, err = q.call(client, "DeleteMessageBatch", entries("ReceiptHandle", handles))
	return len(handles), err
}
