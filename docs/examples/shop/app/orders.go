package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func (s *shop) serve() error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "open") })
	mux.HandleFunc("PUT /orders/{id}", s.handle(s.place))
	mux.HandleFunc("GET /orders", s.handle(s.list))
	return (&http.Server{Addr: ":8080", Handler: mux, ReadTimeout: timeout}).ListenAndServe()
}

func (s *shop) handle(answer func(context.Context, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		if err := answer(ctx, w, r); err != nil {
			http.Error(w, "Please try again.", http.StatusServiceUnavailable)
			s.log.Error("request failed", "path", r.URL.Path, "err", err)
		}
	}
}

// place stores an order with its upload, and queues it. The client chooses the ID, so it can repeat the request.
func (s *shop) place(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	id := r.PathValue("id")
	upload, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil {
		return err
	}
	if _, err := s.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: &s.bucket, Key: new("uploads/" + id), Body: bytes.NewReader(upload)}); err != nil {
		return err
	}
	if _, err := s.db.Exec(ctx, "INSERT INTO orders (id) VALUES ($1) ON CONFLICT DO NOTHING", id); err != nil {
		return err
	}
	_, err = s.sqs.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &s.queue, MessageBody: &id})
	return err
}

// list answers with an object that says of each order whether it is processed.
func (s *shop) list(ctx context.Context, w http.ResponseWriter, _ *http.Request) error {
	var orders []byte
	if err := s.db.QueryRow(ctx, "SELECT coalesce(json_object_agg(id, processed), '{}') FROM orders").Scan(&orders); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_, err := w.Write(orders)
	return err
}

// work processes orders. A message that it does not delete is delivered again.
func (s *shop) work(ctx context.Context) error {
	for {
		got, err := s.sqs.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &s.queue, MaxNumberOfMessages: 10, WaitTimeSeconds: 20})
		if err != nil {
			return err
		}
		for _, m := range got.Messages {
			if err := s.process(ctx, *m.Body, m.ReceiptHandle); err != nil {
				s.log.Error("processing failed", "order", *m.Body, "err", err)
				break
			}
		}
	}
}

func (s *shop) process(ctx context.Context, id string, receipt *string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := s.db.Exec(ctx, "UPDATE orders SET processed = true WHERE id = $1", id); err != nil {
		return err
	}
	_, err := s.sqs.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: &s.queue, ReceiptHandle: receipt})
	return err
}
