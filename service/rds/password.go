package rds

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/google/uuid"

	"hive/fsm"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
	"hive/service/secretsmanager/secretsfsm"
)

const rotationDays = 7

var passwords = regexp.MustCompile(`^[!#-.0-?A-~]{8,128}$`)

// verifier returns what PostgreSQL stores of a password: RFC 5802's keys, in the format of RFC 5803. So the guest never
// sees the password.
func (s *Service) verifier(password string) (string, error) {
	const iterations = 4096
	salt, err := s.random()
	if err != nil {
		return "", err
	}
	salted, err := pbkdf2.Key(sha256.New, password, []byte(salt), iterations, sha256.Size)
	key := func(name string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored, encode := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, encode([]byte(salt)), encode(stored[:]), encode(key("Server Key"))), err
}

// setPassword applies the options for the master password.
func (s *Service) setPassword(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance, o *options) error {
	manage, password := x.Secret != "", aws.ToString(o.MasterUserPassword)
	switch set(&manage, o.ManageMasterUserPassword); {
	case manage && password != "":
		return invalidCombination("MasterUserPassword can't be specified while ManageMasterUserPassword is turned on.")
	case manage && x.Secret == "":
		return s.createSecret(d, k, x, aws.ToString(o.MasterUserSecretKmsKeyId))
	case aws.ToString(o.MasterUserSecretKmsKeyId) != "":
		secret, _ := secretsfsm.Secrets.Get(d.View(), secretsfsm.SecretKey(x.Account, x.Secret))
		if _, arn, err := k.use(d.View(), *o.MasterUserSecretKmsKeyId, secretKey); err != nil || arn != s.secretKeyARN(d.View(), &secret) || !manage {
			return cmp.Or(err, invalidCombination("MasterUserSecretKmsKeyId can be chosen only when ManageMasterUserPassword is turned on."))
		}
		return nil
	case manage || password == "" && x.Secret == "":
		return nil
	case !passwords.MatchString(password):
		return invalid(`The parameter MasterUserPassword must have 8 to 128 printable ASCII characters besides '/', '@', '"' and ' '.`)
	}
	removeSecret(d, x)
	text, err := s.verifier(password)
	if err == nil {
		x.Verifier, err = s.cfg.Sealer.Seal([]byte(text), x.VerifierContext())
	}
	x.Password, x.NewPassword = fmt.Sprint(x.Revision), true
	return err
}

func removeSecret(d *fsm.Draft, x *rdsfsm.DBInstance) {
	if x.Secret != "" {
		secretsfsm.Secrets.Remove(d, secretsfsm.SecretKey(x.Account, x.Secret))
	}
	x.Secret = ""
}

func (s *Service) secretKeyARN(v *fsm.View, x *secretsfsm.Secret) string {
	return cmp.Or(x.KeyName, fsm.KeyScope{Region: s.cfg.Region, Account: x.Account, Managed: secretKey}.KeyARN(v, ""))
}

// createSecret creates the secret for a managed password. The controller gives it a value.
func (s *Service) createSecret(d *fsm.Draft, k *keyUser, x *rdsfsm.DBInstance, keyName string) error {
	key, keyARN, err := k.use(d.View(), keyName, secretKey)
	if err != nil {
		return err
	}
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	if err != nil {
		return err
	}
	suffix, err := s.random()
	if err != nil {
		return err
	}
	x.Secret, x.Verifier, x.Password, x.NewPassword = "rds!db-"+id.String(), nil, "", false
	secret := secretsfsm.Secret{
		ID: secretsfsm.SecretID("secret-" + strings.ReplaceAll(id.String(), "-", "")[:17]), Account: x.Account, Name: x.Secret, Owner: "rds",
		ARN:     fmt.Sprintf("arn:aws:secretsmanager:%s:%s:secret:%s-%.6s", s.cfg.Region, x.Account, x.Secret, suffix),
		Created: s.now(), Changed: s.now(),
		Rotation: &secretsfsm.SecretRotation{Enabled: true, Days: rotationDays, Next: s.cfg.Clock().AddDate(0, 0, rotationDays).UnixMilli()},
	}
	if key != "" {
		secret.KeyName = keyARN
	}
	s.saveSecret(d, x, secret)
	return nil
}

// saveSecret saves a secret with the present ARN of its DB instance.
func (s *Service) saveSecret(d *fsm.Draft, x *rdsfsm.DBInstance, secret secretsfsm.Secret) {
	arn := s.scopeOf(x.Account).ARN(rdsfsm.DBInstanceARN, x.Name)
	secret.Description = "The secret associated with the primary RDS DB instance: " + arn
	secret.Tags = fsm.MergeTags(secret.Tags, []fsm.Tag{
		{Key: "aws:rds:primaryDBInstanceArn", Value: arn}, {Key: "aws:secretsmanager:owningService", Value: "rds"},
	})
	secretsfsm.Secrets.Save(d, secret.Key(), secret)
}

// credential is the value of a managed secret.
type credential struct {
	Username string `json:"username"`
	Password string `json:"password"`
}

// wantedPassword returns the master password that a DB instance should have. It is zero for one that was restored and
// keeps that of its source.
func (s *Service) wantedPassword(ctx context.Context, x *rdsfsm.DBInstance) (out dbagent.Password, err error) {
	if x.Verifier != nil {
		text, err := s.cfg.Sealer.Open(x.Verifier, x.VerifierContext())
		return dbagent.Password{ID: x.Password, Verifier: string(text)}, err
	} else if x.Secret == "" {
		return out, nil
	}
	version, text, err := s.cfg.Secrets.Credential(ctx, x.Account, x.Secret, func() (string, error) {
		password, err := s.random()
		if err != nil {
			return "", err
		}
		text, err := json.Marshal(credential{x.Config.MasterUser, password})
		return string(text), err
	})
	var value credential
	if err != nil {
		return out, err
	} else if err := json.Unmarshal([]byte(text), &value); err != nil {
		return out, err
	}
	out.ID = version
	out.Verifier, err = s.verifier(value.Password)
	return out, err
}
