package cluster

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"hive/fsm"
)

// Founding has the first node's choices for a new cluster.
type Founding struct {
	Region      string
	Target      int
	IndexGroups int
	Partitions  int
	Self        fsm.Member
	Tuning      Tuning // the settings that operators can change; zero for the defaults
	TokenLife   time.Duration
	Now         time.Time
	Random      io.Reader
}

// Founded is the result of Found: the first command of the control group, and the secrets that the first node keeps.
type Founded struct {
	Command   fsm.InitCluster
	Authority *Authority
	GossipKey []byte
	Token     JoinToken
}

// NewClusterID returns a random cluster id.
func NewClusterID(random io.Reader) (fsm.ClusterID, error) {
	var raw [4]byte
	if _, err := io.ReadFull(random, raw[:]); err != nil {
		return "", err
	}
	return fsm.ClusterID("c-" + hex.EncodeToString(raw[:])), nil
}

// Found creates a cluster's keys and its first records. Secrets in the records are sealed.
func Found(id fsm.ClusterID, f Founding, sealer Sealer) (Founded, error) {
	out := Founded{}
	var err error
	if out.Authority, err = NewAuthority(id, f.Now); err != nil {
		return out, err
	}
	if out.Token, err = NewJoinToken(id, out.Authority.Cert.Raw, f.Random); err != nil {
		return out, err
	}
	public, private, err := ed25519.GenerateKey(f.Random)
	if err != nil {
		return out, err
	}
	out.GossipKey = make([]byte, gossipKeySize)
	if _, err := io.ReadFull(f.Random, out.GossipKey); err != nil {
		return out, err
	}
	bundle := NewBundle(id, f.Target, 1, []fsm.Member{f.Self})
	bundle.Tuning = f.Tuning
	settings, err := bundle.Sign(private)
	if err != nil {
		return out, err
	}
	record := fsm.Cluster{
		ID: id, Region: f.Region, TargetSize: f.Target, CA: out.Authority.PEM(), SigningKey: public,
		IndexGroups: f.IndexGroups, Partitions: f.Partitions, Created: f.Now.Unix(), Settings: settings, Level: fsm.Level,
	}
	if err := sealSecrets(&record, out, private, sealer); err != nil {
		return out, err
	}
	// The first token admits as many nodes as the target size needs.
	token := out.Token.Record(f.Now.Unix(), f.Now.Add(f.TokenLife).Unix(), max(f.Target-1, 1), nil)
	out.Command = fsm.InitCluster{Cluster: record, Member: f.Self, Token: token}
	return out, nil
}

// Refound creates the keys of a new cluster that continues with the saved state of another one, and the command that gives it the state. f needs
// no region, target, groups, partitions and settings: those of the saved cluster stay.
func Refound(id fsm.ClusterID, saved fsm.Cluster, f Founding, sealer Sealer) (Founded, fsm.Refound, error) {
	bundle, err := VerifyBundle(saved.Settings.Bundle, saved.SigningKey)
	if err != nil {
		return Founded{}, fsm.Refound{}, fmt.Errorf("settings in the backup: %w", err)
	}
	f.Region, f.Target, f.IndexGroups, f.Partitions, f.Tuning = saved.Region, saved.TargetSize, saved.IndexGroups, saved.Partitions, bundle.Tuning
	out, err := Found(id, f, sealer)
	return out, fsm.Refound{Cluster: out.Command.Cluster, Member: out.Command.Member, Token: out.Command.Token}, err
}

func sealSecrets(record *fsm.Cluster, f Founded, signing ed25519.PrivateKey, sealer Sealer) error {
	caKey, err := f.Authority.KeyDER()
	if err != nil {
		return err
	}
	for _, s := range []struct {
		to      *[]byte
		plain   []byte
		context string
	}{
		{&record.CAKey, caKey, sealCAKey},
		{&record.SigningPrivate, signing.Seed(), sealSigning},
		{&record.GossipKey, f.GossipKey, sealGossip},
	} {
		if *s.to, err = sealer.Seal(s.plain, s.context); err != nil {
			return fmt.Errorf("seal %s: %w", s.context, err)
		}
	}
	return nil
}

// OpenAuthority returns the cluster's CA. Any node can open it because it holds the seal key.
func OpenAuthority(c fsm.Cluster, sealer Sealer) (*Authority, error) {
	key, err := sealer.Open(c.CAKey, sealCAKey)
	if err != nil {
		return nil, fmt.Errorf("decrypt the CA key: %w", err)
	}
	return LoadAuthority(c.CA, key)
}

func openSigning(c fsm.Cluster, sealer Sealer) (ed25519.PrivateKey, error) {
	seed, err := sealer.Open(c.SigningPrivate, sealSigning)
	if err != nil {
		return nil, fmt.Errorf("decrypt the signing key: %w", err)
	}
	if len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("invalid signing key length %d", len(seed))
	}
	return ed25519.NewKeyFromSeed(seed), nil
}
