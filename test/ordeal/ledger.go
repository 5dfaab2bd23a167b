package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/rig"
)

// clientConfig configures clients of one node that never retry.
func clientConfig(c *rig.Cluster, n *rig.Node) aws.Config {
	return aws.Config{
		Region: rig.Region, BaseEndpoint: aws.String(n.Endpoint()), Retryer: func() aws.Retryer { return aws.NopRetryer{} },
		Credentials: credentials.NewStaticCredentialsProvider(c.AccessKey, c.Secret, ""),
		HTTPClient: rig.WholeBodies{
			Client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 15 * time.Second},
		},
	}
}

// httpsConfig is clientConfig with TLS, under the CA that the cluster has now.
func httpsConfig(c *rig.Cluster, n *rig.Node) (aws.Config, error) {
	cfg, roots := clientConfig(c, n), x509.NewCertPool()
	pem, err := os.ReadFile(filepath.Join(c.Nodes[0].Dir, "ca.pem"))
	roots.AppendCertsFromPEM(pem)
	cfg.BaseEndpoint = aws.String("https://" + n.IP + ":9999")
	cfg.HTTPClient = rig.WholeBodies{
		Client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}
	return cfg, err
}

const (
	ledgerBucket = "ledger"
	firstObjects = 40 // written before any event, so possibly by a release without the other services
)

type entryFunc func(ctx context.Context, cfg aws.Config, number int) error

// entryKind returns how an entry of the ledger is written and checked.
func entryKind(number int) (write, check entryFunc) {
	switch {
	case number <= firstObjects:
	case number%5 == 0:
		return createSecret, checkSecret
	case number%11 == 0 && number < 10_000: // stays below the quota of queues
		return createMessage, checkMessage
	case number%53 == 0 && number < 2_500: // and of parameter groups
		return createParameterGroup, checkParameterGroup
	case number%7 == 0:
		return createLogEvent, checkLogEvent
	}
	return putObject, checkObject
}

// ledger writes numbered objects and resources of other services, each once, and remembers which were acknowledged.
type ledger struct {
	next atomic.Int64

	mu    sync.Mutex // guards acked
	acked []int
}

func objectBody(number int) []byte {
	r := rand.New(rand.NewPCG(uint64(number), 0))
	body := make([]byte, r.IntN(1<<r.IntN(19)))
	for i := range body {
		body[i] = byte(r.Uint32())
	}
	return body
}

// create makes the bucket, with a rule by which a clock that is ahead would delete everything, and its first objects.
func (l *ledger) create(ctx context.Context, cfg aws.Config) error {
	client := s3.NewFromConfig(cfg)
	_, err := client.CreateBucket(ctx, &s3.CreateBucketInput{
		Bucket: aws.String(ledgerBucket), CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: rig.Region},
	})
	if err != nil {
		return err
	}
	_, err = client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{
		Bucket: aws.String(ledgerBucket), LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			Status: types.ExpirationStatusEnabled, Filter: &types.LifecycleRuleFilter{}, Expiration: &types.LifecycleExpiration{Days: aws.Int32(30)},
		}}},
	})
	for i := 0; i < firstObjects && err == nil; i++ {
		err = l.put(ctx, cfg)
	}
	return err
}

func (l *ledger) put(ctx context.Context, cfg aws.Config) error {
	number := int(l.next.Add(1))
	write, _ := entryKind(number)
	if err := write(ctx, cfg, number); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = append(l.acked, number)
	return nil
}

func putObject(ctx context.Context, cfg aws.Config, number int) error {
	in := &s3.PutObjectInput{Bucket: aws.String(ledgerBucket), Key: aws.String(strconv.Itoa(number)), Body: bytes.NewReader(objectBody(number))}
	if number%2 == 0 {
		in.ServerSideEncryption = types.ServerSideEncryptionAes256
	}
	_, err := s3.NewFromConfig(cfg).PutObject(ctx, in)
	return err
}

func (l *ledger) acknowledged() []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acked)
}

func checkObjects(ctx context.Context, cfg aws.Config, numbers []int) error {
	for _, number := range numbers {
		_, check := entryKind(number)
		if err := check(ctx, cfg, number); err != nil {
			return err
		}
	}
	return nil
}

func checkObject(ctx context.Context, cfg aws.Config, number int) error {
	in := &s3.GetObjectInput{Bucket: aws.String(ledgerBucket), Key: aws.String(strconv.Itoa(number))}
	out, err := s3.NewFromConfig(cfg).GetObject(ctx, in)
	if err != nil {
		return fmt.Errorf("object %d: %w", number, err)
	}
	defer out.Body.Close()
	body, err := io.ReadAll(out.Body)
	if err != nil {
		return fmt.Errorf("object %d: %w", number, err)
	}
	if !bytes.Equal(body, objectBody(number)) {
		return fmt.Errorf("object %d has wrong bytes", number)
	}
	return nil
}
