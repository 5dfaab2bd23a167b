package ec2

import (
	"crypto/ed25519"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"golang.org/x/crypto/ssh"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// described is the one key pair of a name.
func described(t *testing.T, r *rig, name string) types.KeyPairInfo {
	t.Helper()
	out, err := r.Client.DescribeKeyPairs(t.Context(), &sdk.DescribeKeyPairsInput{KeyNames: []string{name}, IncludePublicKey: aws.Bool(true)})
	if err != nil {
		t.Fatal(err)
	}
	return out.KeyPairs[0]
}

func TestACreatedKeyOpensWhatItsPublicHalfLocks(t *testing.T) {
	r := newRig(t)
	for _, kind := range []types.KeyType{types.KeyTypeRsa, types.KeyTypeEd25519} {
		out, err := r.Client.CreateKeyPair(t.Context(), &sdk.CreateKeyPairInput{KeyName: str("my " + string(kind)), KeyType: kind, TagSpecifications: []types.TagSpecification{
			{ResourceType: types.ResourceTypeKeyPair, Tags: []types.Tag{{Key: str("a"), Value: str("b")}}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		signer, err := ssh.ParsePrivateKey([]byte(*out.KeyMaterial))
		if err != nil {
			t.Fatal(err)
		}
		info := described(t, r, *out.KeyName)
		public, comment, _, _, err := ssh.ParseAuthorizedKey([]byte(*info.PublicKey))
		if err != nil || string(public.Marshal()) != string(signer.PublicKey().Marshal()) || comment != *out.KeyName {
			t.Errorf("%s: the public half is %q, %v", kind, *info.PublicKey, err)
		}
		want := ""
		block, _ := pem.Decode([]byte(*out.KeyMaterial))
		if kind == types.KeyTypeRsa {
			key, err := x509.ParsePKCS1PrivateKey(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			if key.N.BitLen() != 2048 {
				t.Errorf("%d bits", key.N.BitLen())
			}
			der, _ := x509.MarshalPKCS8PrivateKey(key)
			sum := sha1.Sum(der)
			want = hexColons(sum[:])
		} else {
			sum := sha256.Sum256(public.Marshal())
			want = base64.StdEncoding.EncodeToString(sum[:])
			if block.Type != "OPENSSH PRIVATE KEY" {
				t.Errorf("an ed25519 key as %s", block.Type)
			}
		}
		if *out.KeyFingerprint != want || *info.KeyFingerprint != want || info.KeyType != kind || *info.KeyPairId != *out.KeyPairId || len(info.Tags) != 1 {
			t.Errorf("%s: created %v, described %+v, want fingerprint %s", kind, out, info, want)
		}
	}
	r.View(func(v *fsm.View) {
		for _, k := range fsm.KeyPairsOf(v, ec2test.AliceID) {
			if strings.Contains(k.PublicKey, "PRIVATE") {
				t.Error("a private key was kept")
			}
		}
	})
}

func hexColons(sum []byte) string {
	var out []string
	for _, b := range sum {
		out = append(out, hex.EncodeToString([]byte{b}))
	}
	return strings.Join(out, ":")
}

// folded is data in base64, in lines of 70 characters.
func folded(data []byte, newline string) string {
	var out strings.Builder
	for part := range slices.Chunk([]byte(base64.StdEncoding.EncodeToString(data)), 70) {
		out.Write(part)
		out.WriteString(newline)
	}
	return out.String()
}

func TestPublicKeysAreImportedInEveryForm(t *testing.T) {
	r := newRig(t)
	private, err := rsa.GenerateKey(rand.Reader, 3072) // ssh-keygen's default
	if err != nil {
		t.Fatal(err)
	}
	der, _ := x509.MarshalPKIXPublicKey(&private.PublicKey)
	line, _ := ssh.NewPublicKey(&private.PublicKey)
	sum := md5.Sum(der)
	for name, material := range map[string][]byte{
		"openssh": append(ssh.MarshalAuthorizedKey(line), " me@here"...),
		"pem":     pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}),
		"pkcs1":   pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&private.PublicKey)}),
		"der":     der,
		"base64":  []byte(base64.StdEncoding.EncodeToString(der)),
		"rfc4716": []byte("---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: \"of several \\\r\nlines\"\r\nX-Tool: ours\r\n" +
			folded(line.Marshal(), "\r\n") + "---- END SSH2 PUBLIC KEY ----\r\n"),
		"rfc4716 without headers": []byte("---- BEGIN SSH2 PUBLIC KEY ----\n" + folded(line.Marshal(), "\n") + "---- END SSH2 PUBLIC KEY ----"),
	} {
		out, err := r.Client.ImportKeyPair(t.Context(), &sdk.ImportKeyPairInput{KeyName: &name, PublicKeyMaterial: material})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		info := described(t, r, name)
		if *out.KeyFingerprint != hexColons(sum[:]) || *info.PublicKey != strings.TrimSpace(string(ssh.MarshalAuthorizedKey(line)))+" "+name {
			t.Errorf("%s: %s, %s", name, *out.KeyFingerprint, *info.PublicKey)
		}
	}
	public, _, _ := ed25519.GenerateKey(rand.Reader)
	line, _ = ssh.NewPublicKey(public)
	out, err := r.Client.ImportKeyPair(t.Context(), &sdk.ImportKeyPairInput{KeyName: str("ed"), PublicKeyMaterial: ssh.MarshalAuthorizedKey(line)})
	digest := sha256.Sum256(line.Marshal())
	if err != nil || *out.KeyFingerprint != base64.StdEncoding.EncodeToString(digest[:]) {
		t.Errorf("ed25519: %v, %v", out, err)
	}
}

func TestBadKeyPairsAreRefusedInTheWordsOfEC2(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	create := func(in sdk.CreateKeyPairInput) error { _, err := r.Client.CreateKeyPair(ctx, &in); return err }
	ec2test.WantCode(t, create(sdk.CreateKeyPairInput{KeyName: str("k"), KeyType: types.KeyTypeEd25519}), "")
	for _, cut := range []string{"---- BEGIN SSH2 PUBLIC KEY ----\n", "---- BEGIN SSH2 PUBLIC KEY ----\nComment: x\\\n---- END SSH2 PUBLIC KEY ----",
		"---- BEGIN SSH2 PUBLIC KEY ----\nAAAA!\n---- END SSH2 PUBLIC KEY ----"} {
		_, err := r.Client.ImportKeyPair(ctx, &sdk.ImportKeyPairInput{KeyName: str("cut"), PublicKeyMaterial: []byte(cut)})
		ec2test.WantCode(t, err, "InvalidKey.Format")
	}
	ec2test.WantCode(t, create(sdk.CreateKeyPairInput{KeyName: str("k")}), "InvalidKeyPair.Duplicate")
	ec2test.WantCode(t, create(sdk.CreateKeyPairInput{KeyName: str("")}), "MissingParameter")
	ec2test.WantCode(t, create(sdk.CreateKeyPairInput{KeyName: str(strings.Repeat("k", 256))}), "InvalidParameterValue")
	ec2test.WantCode(t, create(sdk.CreateKeyPairInput{KeyName: str("d"), DryRun: aws.Bool(true)}), "DryRunOperation")
	_, err := r.Client.ImportKeyPair(ctx, &sdk.ImportKeyPairInput{KeyName: str("x"), PublicKeyMaterial: []byte("ssh-rsa nonsense")})
	ec2test.WantCode(t, err, "InvalidKey.Format")
	_, err = r.Client.ImportKeyPair(ctx, &sdk.ImportKeyPairInput{KeyName: str("k"), PublicKeyMaterial: []byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGPKBAbTLmpS8xFVh5r0uLEHdZBEfqB+7o8pBLqNnmIA")})
	ec2test.WantCode(t, err, "InvalidKeyPair.Duplicate")
	_, err = r.Client.DescribeKeyPairs(ctx, &sdk.DescribeKeyPairsInput{KeyNames: []string{"none"}})
	ec2test.WantCode(t, err, "InvalidKeyPair.NotFound")
	_, err = r.Bob.DescribeKeyPairs(ctx, &sdk.DescribeKeyPairsInput{KeyNames: []string{"k"}})
	ec2test.WantCode(t, err, "InvalidKeyPair.NotFound")
	for range 2 { // the second time it is gone, and that is no error
		_, err = r.Client.DeleteKeyPair(ctx, &sdk.DeleteKeyPairInput{KeyName: str("k")})
		ec2test.WantCode(t, err, "")
	}
	_, err = r.Client.DeleteKeyPair(ctx, &sdk.DeleteKeyPairInput{})
	ec2test.WantCode(t, err, "MissingParameter")
}

func TestAWrongKeyFileIsExplained(t *testing.T) {
	const line = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGPKBAbTLmpS8xFVh5r0uLEHdZBEfqB+7o8pBLqNnmIA\n"
	r := newRig(t)
	for material, want := range map[string]string{
		string(pem.EncodeToMemory(&pem.Block{Type: "OPENSSH PRIVATE KEY"})): "private key",

		ppkEd25519:                "private key",
		`from="10.0.0.1" ` + line: "options",
		"\ufeff" + line + line:    "byte-order mark",
	} {
		in := &sdk.ImportKeyPairInput{KeyName: str("k"), PublicKeyMaterial: []byte(material)}
		if _, err := r.Client.ImportKeyPair(t.Context(), in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", material, err, want)
		}
	}
}
