package archive

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/fsm"
	"hive/internal/pki"
)

// At returns the Store at a place. secret is the opened secret of a bucket's access key.
func At(p fsm.BackupPlace, secret string) (Store, error) {
	if p.Directory != "" {
		return Directory(p.Directory), nil
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 10 * time.Second,
		ResponseHeaderTimeout: 5 * time.Minute, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
	}
	if p.CA != "" {
		roots := x509.NewCertPool()
		if !pki.AddCAs(roots, p.CA) {
			return nil, errors.New("the CA of the backup location is not a valid certificate")
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &Bucket{
		HTTP: transport, Endpoint: p.Endpoint, Bucket: p.Bucket, Prefix: p.Prefix, Region: p.Region,
		Keys: aws.Credentials{AccessKeyID: p.AccessKey, SecretAccessKey: secret}, Clock: time.Now,
	}, nil
}

// Prune deletes all but the newest backups of a cluster, and what interrupted ones have left. It returns the names of the deleted ones. It
// never deletes the newest one, or the newest one with data.
func Prune(ctx context.Context, from Store, cluster fsm.ClusterID, keep int) (gone []string, err error) {
	all, err := List(ctx, from)
	if err != nil {
		return nil, err
	}
	whole, busy, hasData := 0, false, false
	var kept []Found
	var oldest time.Time // of the newest backups; one that is kept only for its data needs no log
	for i := len(all) - 1; i >= 0; i-- {
		b := all[i]
		if b.Err != nil || b.Manifest == nil && (whole == 0 || b.sending()) {
			busy = true // it names blobs that cannot be known, or will do so
			continue
		}
		kept = append(kept, b)
		if !b.of(cluster) || b.Err != nil {
			continue
		}
		if b.Manifest != nil {
			lastWithData := !hasData && b.Manifest.Data != nil
			hasData = hasData || lastWithData
			if whole++; keep <= 0 || whole <= keep {
				oldest = b.Manifest.Created
				continue
			} else if lastWithData {
				continue
			}
		}
		if err := b.delete(ctx, from); err != nil {
			return gone, err
		}
		gone = append(gone, b.Name)
		kept = kept[:len(kept)-1]
	}
	if busy { // blobs were sent that no backup names yet
		return gone, nil
	}
	lists, err := pruneLog(ctx, from, cluster, oldest)
	if err != nil {
		return gone, err
	}
	return gone, pruneData(ctx, from, kept, lists)
}

const (
	fileBegun = "begun"
	begunFor  = 24 * time.Hour // then it must have been interrupted
)

func (f *Found) sending() bool {
	return time.Since(f.Time()) < begunFor && slices.ContainsFunc(f.Files, func(x File) bool { return x.Name == f.Name+"/"+fileBegun })
}

// Begin marks that blobs are being sent, so that no other node deletes them because no backup names them yet. end removes the mark.
func Begin(ctx context.Context, to Store, cluster fsm.ClusterID, at time.Time) (end func() error, err error) {
	name := nameOf(cluster, at) + "/" + fileBegun
	return func() error { return to.Delete(context.WithoutCancel(ctx), name) }, to.Put(ctx, name, strings.NewReader("\n"), 1)
}

// delete removes the manifest first, so that half a backup does not count as one.
func (f *Found) delete(ctx context.Context, from Store) error {
	if err := from.Delete(ctx, f.Name+"/"+fileManifest); err != nil {
		return err
	}
	for _, file := range f.Files {
		if err := from.Delete(ctx, file.Name); err != nil {
			return err
		}
	}
	return nil
}
