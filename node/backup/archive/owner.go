package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// A place belongs to one cluster. Each claim is a file owner/GENERATION-CLUSTER, and the last one in order counts.
// Names decide because not every S3 service has conditional writes. Generation 0 marks clusters that wrote to the
// place before it had an owner: they may continue until a cluster takes the place over.
const ownerDir = "owner/"

var claimForm = regexp.MustCompile(`^` + ownerDir + `(\d{6})-(c-[0-9a-f]{8})$`)

// Errors of a place that a cluster must not write to.
var (
	ErrOtherOwner = errors.New("the place belongs to another cluster")
	ErrUnmounted  = errors.New("the directory is missing or has lost its backups, so its share is probably not mounted")
)

type claim struct {
	generation int
	cluster    fsm.ClusterID
}

func (c claim) file() string { return fmt.Sprintf("%s%06d-%s", ownerDir, c.generation, c.cluster) }

// claimsAt returns the claims on a place, oldest first.
func claimsAt(ctx context.Context, at Store) (out []claim, err error) {
	files, err := at.List(ctx, ownerDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if m := claimForm.FindStringSubmatch(f.Name); m != nil {
			generation, _ := strconv.Atoi(m[1]) // six digits
			out = append(out, claim{generation, fsm.ClusterID(m[2])})
		}
	}
	return out, nil
}

// currentClaim returns the claim that counts, or the zero value.
func currentClaim(claims []claim) claim {
	if len(claims) == 0 {
		return claim{}
	}
	return claims[len(claims)-1]
}

// Claimant is a cluster that wants to write to a place.
type Claimant struct {
	Cluster fsm.ClusterID
	// Create permits a directory that is missing or empty. An unmounted share looks the same, so it is for first use.
	Create bool
	// TakeOver permits the place of another cluster, whose writes fail from then on.
	TakeOver bool
}

// Claim makes a cluster the owner of a place unless it is already. The returned Store fails with ErrOtherOwner or
// ErrUnmounted as soon as that is no longer so.
func Claim(ctx context.Context, at Store, who Claimant) (Store, error) {
	if _, err := who.claim(ctx, at); err != nil {
		return nil, err
	}
	o := &owned{Store: at, cluster: who.Cluster}
	if _, err := o.check(ctx); err != nil { // another cluster may have claimed it at the same moment
		return nil, err
	}
	return o, nil
}

func (who Claimant) claim(ctx context.Context, at Store) (claim, error) {
	claims, err := claimsAt(ctx, at)
	current, legacy := currentClaim(claims), claim{0, who.Cluster}
	switch {
	case err != nil, current.generation > 0 && current.cluster == who.Cluster:
		return current, err
	case current.generation == 0 && !who.TakeOver && slices.Contains(claims, legacy):
		return legacy, nil
	}
	writers := []fsm.ClusterID{current.cluster}
	if current.generation == 0 {
		all, err := List(ctx, at)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return claim{}, err
		}
		writers = clustersOf(all)
	}
	next := claim{current.generation + 1, who.Cluster}
	dir, isDir := at.(Directory)
	switch {
	case len(writers) == 0 && isDir && !who.Create:
		return claim{}, unmounted(at)
	case len(writers) == 0 && isDir:
		if err := os.MkdirAll(string(dir), 0o700); err != nil {
			return claim{}, err
		}
	case len(writers) == 0, who.TakeOver:
	case slices.Contains(writers, who.Cluster):
		next = legacy
	default:
		return claim{}, fmt.Errorf("%w (%s): choose a location other than %s, "+
			"or use --take-over if that cluster is gone",
			ErrOtherOwner, writers[len(writers)-1], at)
	}
	err = at.Put(ctx, next.file(), strings.NewReader("\n"), 1)
	if errors.Is(err, fs.ErrNotExist) { // two writers of this cluster may have made the claim at once
		if claims, again := claimsAt(ctx, at); again == nil && slices.Contains(claims, next) {
			return next, nil
		}
	}
	return next, err
}

func unmounted(at Store) error {
	return fmt.Errorf("%w: mount %s, or use --take-over if it is intentionally empty", ErrUnmounted, at)
}

// clustersOf returns the clusters that have written backups, in the order of their first.
func clustersOf(all []Found) (out []fsm.ClusterID) {
	for _, b := range all {
		if id := fsm.ClusterID(b.Name[len(timeInName)+1:]); !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

// owned is a Store that checks its owner when it is used.
type owned struct {
	Store
	cluster fsm.ClusterID
	checked atomic.Pointer[time.Time]
}

// recheckBucket spares a bucket one listing for each blob.
const recheckBucket = 2 * time.Second

// check returns the cluster's claim if the place is a directory.
func (o *owned) check(ctx context.Context) (claim, error) {
	_, isDir := o.Store.(Directory)
	now := time.Now()
	if last := o.checked.Load(); !isDir && last != nil && now.Sub(*last) < recheckBucket {
		return claim{}, nil
	}
	c, err := Claimant{Cluster: o.cluster}.claim(ctx, o.Store)
	if err == nil {
		o.checked.Store(&now)
	}
	return c, err
}

func (o *owned) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	c, err := o.check(ctx)
	if err != nil {
		return err
	}
	dir, isDir := o.Store.(Directory)
	if !isDir {
		return o.Store.Put(ctx, name, content, size)
	}
	// Writing through the handle that has the claim keeps the file off the local disk if the share goes meanwhile.
	root, err := os.OpenRoot(string(dir))
	if err == nil {
		defer root.Close()
		_, err = root.Stat(c.file())
	}
	if errors.Is(err, fs.ErrNotExist) {
		return unmounted(dir)
	}
	if err != nil {
		return err
	}
	return putFile(ctx, root, name, io.NewSectionReader(content, 0, size))
}

// List fails for an empty mount point, which would otherwise look like a place without backups.
func (o *owned) List(ctx context.Context, prefix string) ([]File, error) {
	files, err := o.Store.List(ctx, prefix)
	if _, err := o.check(ctx); err != nil {
		return nil, err
	}
	return files, err
}

func (o *owned) Delete(ctx context.Context, name string) error {
	if _, err := o.check(ctx); err != nil {
		return err
	}
	return o.Store.Delete(ctx, name)
}

// ErrAmbiguous means that a backup must be named, because the default may be that of a restore drill.
var ErrAmbiguous = errors.New("the backup location contains backups of multiple clusters")

// CheckDefault returns ErrAmbiguous unless a backup may be restored without being named: it is of the only cluster
// with backups at the place, or of one that has owned the place.
func CheckDefault(ctx context.Context, from Store, m *Manifest) error {
	all, err := List(ctx, from)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(b Found) bool { return b.Manifest == nil })
	claims, err := claimsAt(ctx, from)
	clusters := clustersOf(all)
	owner := slices.ContainsFunc(claims, func(c claim) bool { return c.generation > 0 && c.cluster == m.Cluster })
	if err != nil || len(clusters) < 2 || owner {
		return err
	}
	newest := make([]string, len(clusters))
	for _, b := range all {
		newest[slices.IndexFunc(clusters, b.of)] = b.Name
	}
	return fmt.Errorf("%w, and one may be from a recovery drill: specify the backup to restore. "+
		"The latest backups per cluster are %s",
		ErrAmbiguous, strings.Join(newest, ", "))
}

// ofOwner narrows backups to those of the most recent owner that has completed one. Without such an owner it returns
// all.
func ofOwner(ctx context.Context, from Store, all []Found) ([]Found, error) {
	claims, err := claimsAt(ctx, from)
	for _, c := range slices.Backward(claims) {
		own := slices.DeleteFunc(slices.Clone(all), func(b Found) bool {
			return !b.of(c.cluster) || b.Manifest == nil && b.Err == nil
		})
		if c.generation > 0 && len(own) > 0 {
			return own, nil
		}
	}
	return all, err
}
