package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
)

func secretName(number int) *string { return aws.String("secret-" + strconv.Itoa(number)) }

func secretValue(number int) string { return "value of " + strconv.Itoa(number) }

func createSecret(ctx context.Context, cfg aws.Config, number int) error {
	_, err := secretsmanager.NewFromConfig(cfg).CreateSecret(ctx, &secretsmanager.CreateSecretInput{
		Name: secretName(number), SecretString: aws.String(secretValue(number)),
	})
	return err
}

// checkSecret returns an error unless a secret has its value.
func checkSecret(ctx context.Context, cfg aws.Config, number int) error {
	out, err := secretsmanager.NewFromConfig(cfg).GetSecretValue(ctx, &secretsmanager.GetSecretValueInput{
		SecretId: secretName(number),
	})
	if err != nil {
		return fmt.Errorf("secret %d: %w", number, err)
	}
	if got := aws.ToString(out.SecretString); got != secretValue(number) {
		return fmt.Errorf("secret %d: %w: %q", number, errWrongValue, got)
	}
	return nil
}

var errWrongValue = errors.New("wrong value")

// secrets creates secrets. Each that was acknowledged must be readable through any node at once, and in the end.
type secrets struct {
	*client
	acked []int
}

func newSecrets(r *run) *secrets { return &secrets{client: newClient(r, 1003)} }

func (s *secrets) anyNode() aws.Config {
	return clientConfig(s.cluster, s.cluster.Nodes[s.rand.IntN(len(s.cluster.Nodes))])
}

func (s *secrets) work(ctx context.Context) error {
	for number := 0; ; number++ {
		select {
		case <-time.After(max(s.time/2000, 200*time.Millisecond)): // stays below the account's quota
		case <-ctx.Done():
			return nil
		}
		err := createSecret(ctx, s.anyNode(), number)
		if err == nil {
			s.acked = append(s.acked, number)
			err = checkSecret(ctx, s.anyNode(), number)
		}
		if errors.Is(err, errWrongValue) || codeOf(err) != "" {
			return err
		}
	}
}

func (s *secrets) verify(ctx context.Context) error {
	for _, number := range s.acked {
		if err := checkSecret(ctx, s.anyNode(), number); err != nil {
			return err
		}
	}
	s.say("%d secrets checked", len(s.acked))
	return nil
}
