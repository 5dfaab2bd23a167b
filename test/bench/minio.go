package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"hive/test/rig"
)

// minioIP exists only in the comparison's network namespace. MinIO refuses loopback addresses for a cluster.
const minioIP = "192.0.2.1"

// startMinIO starts MinIO like a cluster of Hive: three processes, 2+1 shards, TLS to clients and between the nodes.
func (b *bench) startMinIO(ctx context.Context, dir string) (*subject, error) {
	certs := filepath.Join(dir, "certs")
	if err := writeCertificate(certs); err != nil {
		return nil, err
	}
	s := &subject{bench: b, access: credentials{rig.Region, "benchmark", "benchmark-secret"}}
	if err := s.trust(filepath.Join(certs, "public.crt")); err != nil {
		return nil, err
	}
	var drives []string
	for i := range 3 {
		addr, drive := fmt.Sprintf("%s:%d", minioIP, 9001+i), filepath.Join(dir, fmt.Sprint("drive", i))
		s.stores = append(s.stores, store{addr: addr, blobs: []string{drive}, all: []string{drive}})
		drives = append(drives, "https://"+addr+drive)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	var running []*os.Process
	s.stop = func() (err error) {
		for _, p := range running {
			killErr := p.Kill()
			_, waitErr := p.Wait()
			err = errors.Join(err, killErr, waitErr)
		}
		return errors.Join(err, log.Close())
	}
	for _, at := range s.stores {
		cmd := exec.Command(b.minio, append([]string{"server", "--quiet", "-S", certs, "--address", at.addr}, drives...)...)
		cmd.Env = []string{
			"HOME=" + dir, "MINIO_ROOT_USER=" + s.access.accessKey, "MINIO_ROOT_PASSWORD=" + s.access.secret,
			"MINIO_REGION=" + rig.Region, "MINIO_STORAGE_CLASS_STANDARD=EC:1", "MINIO_BROWSER=off", "MINIO_UPDATE=off",
			"MINIO_CI_CD=on", // permits drives on the root disk
		}
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
		if err := cmd.Start(); err != nil {
			return nil, errors.Join(err, s.stop())
		}
		running, s.servers = append(running, cmd.Process), append(s.servers, rig.Proc(cmd.Process.Pid))
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := range s.stores {
		err := rig.AwaitPromptly(ctx, "MinIO to answer", func(context.Context) error {
			c := s.client(i)
			_, err := c.do(ask{method: "GET", path: "/"})
			return errors.Join(err, c.close())
		})
		if err != nil {
			output, readErr := os.ReadFile(log.Name())
			return nil, errors.Join(fmt.Errorf("%w\n%s", err, output), readErr, s.stop())
		}
	}
	return s, nil
}

// writeCertificate writes a self-signed certificate for minioIP, under the names that MinIO expects.
func writeCertificate(dir string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		NotBefore: time.Now(), NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{net.ParseIP(minioIP)},
	}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	write := func(name, kind string, der []byte) error {
		return os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
	}
	return errors.Join(os.MkdirAll(dir, 0o700),
		write("public.crt", "CERTIFICATE", public), write("private.key", "PRIVATE KEY", private))
}
