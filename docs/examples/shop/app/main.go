// Command app is the example shop. `app web` takes orders, and `app worker` processes them.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// timeout ends a call to a host that was lost without closing its connections.
const timeout = 5 * time.Second

type shop struct {
	db            *pgxpool.Pool
	s3            *s3.Client
	sqs           *sqs.Client
	bucket, queue string
	log           *slog.Logger
}

func main() {
	if len(os.Args) != 2 || os.Args[1] != "web" && os.Args[1] != "worker" {
		fmt.Fprintln(os.Stderr, "usage: shop web|worker")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, run(context.Background(), os.Args[1]))
	os.Exit(1)
}

func run(ctx context.Context, role string) error {
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return err
	}
	s := &shop{
		s3:  s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true }),
		sqs: sqs.NewFromConfig(cfg), bucket: os.Getenv("BUCKET"), queue: os.Getenv("QUEUE"),
	}
	if s.log, err = newLogger(ctx, cfg, role); err != nil {
		return err
	}
	if s.db, err = openDatabase(ctx, cfg); err != nil {
		return err
	}
	s.log.Info("started")
	if role == "web" {
		return s.serve()
	}
	return s.work(ctx)
}

func openDatabase(ctx context.Context, cfg aws.Config) (*pgxpool.Pool, error) {
	pool, err := pgxpool.ParseConfig(os.Getenv("DATABASE"))
	if err != nil {
		return nil, err
	}
	pool.ConnConfig.ConnectTimeout = timeout
	secrets := secretsmanager.NewFromConfig(cfg)
	// RDS rotates the password, so each new connection reads it.
	pool.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		secret, err := secrets.GetSecretValue(ctx, &secretsmanager.GetSecretValueInput{SecretId: new(os.Getenv("SECRET"))})
		if err != nil {
			return err
		}
		var login struct{ Username, Password string }
		err = json.Unmarshal([]byte(*secret.SecretString), &login)
		c.User, c.Password = login.Username, login.Password
		return err
	}
	db, err := pgxpool.NewWithConfig(ctx, pool)
	if err == nil {
		_, err = db.Exec(ctx, `CREATE TABLE IF NOT EXISTS orders (
			id text PRIMARY KEY, placed timestamptz NOT NULL DEFAULT now(), processed boolean NOT NULL DEFAULT false)`)
	}
	return db, err
}

// logStream sends each line that is written to it to CloudWatch Logs.
type logStream struct {
	client      *cloudwatchlogs.Client
	group, name string
}

func newLogger(ctx context.Context, cfg aws.Config, role string) (*slog.Logger, error) {
	to := logStream{cloudwatchlogs.NewFromConfig(cfg), os.Getenv("LOG_GROUP"), fmt.Sprint(role, "-", time.Now().UnixNano())}
	_, err := to.client.CreateLogStream(ctx, &cloudwatchlogs.CreateLogStreamInput{LogGroupName: &to.group, LogStreamName: &to.name})
	return slog.New(slog.NewJSONHandler(to, nil)), err
}

func (l logStream) Write(line []byte) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := l.client.PutLogEvents(ctx, &cloudwatchlogs.PutLogEventsInput{
		LogGroupName: &l.group, LogStreamName: &l.name,
		LogEvents: []types.InputLogEvent{{Timestamp: new(time.Now().UnixMilli()), Message: new(string(line))}},
	})
	return len(line), err
}
