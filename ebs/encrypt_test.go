package ebs

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/xts"

	"hive/fsm"
)

// derivedKeys derives data keys from what stands for the sealed ones.
type derivedKeys struct{}

func (derivedKeys) Open(_ *fsm.View, _ fsm.AccountID, use string, sealed []byte) ([]byte, error) {
	key := sha512.Sum512(append([]byte(use), sealed...))
	return key[:], nil
}

// engineKeys is derivedKeys for the engine's tests, which open volumes without a manager.
type engineKeys struct{}

func (engineKeys) Open(_ *fsm.View, _ fsm.AccountID, _ string, sealed []byte) ([]byte, error) {
	key := sha512.Sum512(sealed)
	return key[:], nil
}

// cipherFor returns the cipher of a volume of the engine's tests.
func cipherFor(t fatal, sealed []byte) *sectors {
	if len(sealed) == 0 {
		return nil
	}
	key, err := engineKeys{}.Open(nil, "", "", sealed)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSectors(key)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The ciphertext of a sector is on disks, so it must never change. The values are those of IEEE 1619-2007, vector 10,
// whose data unit of 512 bytes has the number ff.
func TestSectorsAreEncryptedAsTheStandardSays(t *testing.T) {
	key, err := hex.DecodeString("2718281828459045235360287471352662497757247093699959574966967627" +
		"3141592653589793238462643383279502884197169399375105820974944592")
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSectors(key)
	if err != nil {
		t.Fatal(err)
	}
	plain := make([]byte, 2*sectorSize)
	for i := range plain {
		plain[i] = byte(i)
	}
	got := make([]byte, len(plain))
	s.seal(got, plain, 0xff)
	if first := hex.EncodeToString(got[:16]); first != "1c3b3a102f770386e4836c99e370cf9b" {
		t.Errorf("the sector begins with %s", first)
	}
	s.open(got[sectorSize:], 0x100) // the second one alone
	wantBytes(t, "a sector that was decrypted alone", got[sectorSize:], plain[sectorSize:])
}

func TestSectorsAreEncryptedAsByAnotherImplementation(t *testing.T) {
	draw := rand.NewChaCha8([32]byte{1})
	key, plain := make([]byte, fsm.VolumeKeySize), make([]byte, 8*sectorSize)
	for range 200 {
		_, _ = draw.Read(key) // it never fails
		_, _ = draw.Read(plain)
		first := int64(draw.Uint64() >> (2 + draw.Uint64()%62))
		s, err := newSectors(key)
		other, failed := xts.NewCipher(aes.NewCipher, key)
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		got, want := bytes.Clone(plain), make([]byte, len(plain))
		for n := 0; n < len(plain); n += sectorSize {
			other.Encrypt(want[n:n+sectorSize], plain[n:n+sectorSize], uint64(first)+uint64(n/sectorSize))
		}
		s.seal(got, got, first)
		wantBytes(t, "the ciphertext", got, want)
		s.open(got, first)
		wantBytes(t, "the decrypted sectors", got, plain)
	}
}

func TestEncryptedZerosAreRecognised(t *testing.T) {
	s := cipherFor(t, []byte("key"))
	for _, set := range []int{-1, 0, sectorSize, 3*sectorSize - 1} {
		p := make([]byte, 3*sectorSize)
		if set >= 0 {
			p[set] = 1
		}
		s.seal(p, p, 7)
		before := bytes.Clone(p)
		if got := s.zeros(p, 7); got != (set < 0) {
			t.Errorf("with byte %d set: zeros is %v", set, got)
		}
		wantBytes(t, "the ciphertext afterwards", p, before)
	}
}

// onDisk reports whether any file of a node contains a text.
func (n *rigNode) onDisk(text []byte) (found bool) {
	n.rig.t.Helper()
	err := filepath.WalkDir(n.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		found = found || bytes.Contains(b, text)
		return err
	})
	if err != nil {
		n.rig.t.Fatal(err)
	}
	return found
}

// encrypted makes an encrypted volume, of a snapshot if there is one.
func (r *rig) encrypted(gib int64, from fsm.SnapshotID) fsm.VolumeID {
	r.t.Helper()
	r.count++
	id := fsm.VolumeID(fmt.Sprintf("vol-e%016x", r.count))
	x := fsm.Volume{ID: id, Account: account, Zone: "z", Size: gib, Type: "gp3", Lineage: string(id), Replicas: r.ids, Snapshot: from, Key: []byte(id)}
	if from != "" {
		s := r.snapshotRecord(from)
		x.Lineage = s.Lineage
		if len(s.Key) > 0 {
			x.Key = s.Key
		}
	}
	r.propose(&fsm.CreateVolume{Volume: x})
	return id
}

func TestACopyOfAPlainSnapshotIsEncryptedPartByPart(t *testing.T) {
	r := newRig(t, 3, withKeys)
	ctx := context.Background()
	const pages = encryptAtOnce + 3
	id := r.volume(pages, "")
	e, _ := r.attach(id, "n-a")
	c := connect(t, e)
	for i := range int64(pages) {
		c.write(i*pageSector*sectorSize, pattern(byte(i), 4096))
	}
	c.flush()
	from := r.snapshot(id)
	if err := r.node("n-a").Freeze(ctx, from); err != nil {
		t.Fatal(err)
	}
	r.completed(from)
	r.propose(&fsm.CreateAccount{Account: fsm.Account{ID: account}})
	const made, builder = fsm.SnapshotID("snap-c0000000000000001"), fsm.VolumeID("vol-c0000000000000001")
	original := r.snapshotRecord(from)
	var cmd fsm.Command
	if err := r.control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.SaveRecoded(d, original, fsm.Snapshot{ID: made, Account: account, Volume: builder, Started: 1}, fsm.Volume{
			ID: builder, Account: account, Zone: "z", Size: pages, Type: "gp3", Lineage: original.Lineage, Replicas: r.ids, Owner: "n-a", Snapshot: from, Key: []byte("its own"), Builder: made,
		})
		cmd = d.Command()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	r.propose(cmd)
	if err := r.node("n-c").FinishBuilder(ctx, made); err != nil { // another node asks the owner
		t.Fatal(err)
	}
	x := r.snapshotRecord(made)
	if x.State != fsm.SnapshotCompleted || len(x.Key) == 0 {
		t.Fatalf("%+v", x)
	}
	m, err := r.node("n-b").shared.content.root(ctx, x.Map.Root)
	if err != nil || len(m.pages) != pages {
		t.Fatalf("%d pages, %v", len(m.pages), err)
	}
	for _, p := range m.pages {
		if !p.sealed {
			t.Errorf("page %d of the copy is not encrypted", p.index)
		}
	}
	got := make([]byte, 4096)
	for i := range int64(pages) {
		if err := r.node("n-b").ReadSnapshot(ctx, made, got, i*pageSector*sectorSize); err != nil {
			t.Fatal(err)
		}
		wantBytes(t, fmt.Sprintf("page %d", i), got, pattern(byte(i), 4096))
	}
}

func withKeys(c *Config) { c.Keys = derivedKeys{} }

func TestNothingOfAnEncryptedVolumeIsOnADiskInTheClear(t *testing.T) {
	r := newRig(t, 3, withKeys)
	ctx := context.Background()
	secret := bytes.Repeat([]byte("a secret of a guest. "), 200)[:4096]
	id := r.encrypted(1, "")
	e, _ := r.attach(id, "n-a")
	c := connect(t, e)
	c.write(0, secret)
	c.write(1<<20, pattern(1, 1<<20))
	c.flush()
	for _, n := range r.ids {
		if r.node(n).onDisk(secret[:64]) {
			t.Errorf("the log on %s has it", n)
		}
	}
	snap := r.snapshot(id)
	if err := r.node("n-b").Freeze(ctx, snap); err != nil {
		t.Fatal(err)
	}
	r.completed(snap)
	c.write(512, pattern(2, 512)) // on top of the map
	r.setDead("n-a", true)
	c.flush()
	r.halt("n-a")
	e, _ = r.attach(id, "n-b")
	c = connect(t, e)
	wantBytes(t, "on the next node, from the map", c.read(1<<20, 1<<20), pattern(1, 1<<20))
	wantBytes(t, "on the next node, from the log", c.read(512, 512), pattern(2, 512))
	got := make([]byte, 4096)
	if err := r.node("n-c").ReadSnapshot(ctx, snap, got, 0); err != nil {
		t.Fatal(err)
	}
	wantBytes(t, "the snapshot", got, secret)
	clone := r.encrypted(2, snap)
	e, _ = r.attach(clone, "n-c")
	c = connect(t, e)
	wantBytes(t, "a clone", c.read(0, 4096), secret)
	for _, n := range r.ids {
		if r.node(n).onDisk(secret[:64]) {
			t.Errorf("a chunk on %s has it", n)
		}
	}
}

// An encrypted volume of a snapshot that is not encrypted shares no content with it for long, also if nobody attaches it.
func TestEncryptedCloneOfAPlainSnapshotIsEncryptedByItself(t *testing.T) {
	r := newRig(t, 3, withKeys)
	ctx := context.Background()
	plain := r.volume(20, "")
	e, _ := r.attach(plain, "n-a")
	c := connect(t, e)
	for i := range int64(20) { // more pages than one checkpoint encrypts
		c.write(i<<30+4096, pattern(byte(i), 8192))
	}
	snap := r.snapshot(plain)
	if err := r.node("n-a").Freeze(ctx, snap); err != nil {
		t.Fatal(err)
	}
	r.completed(snap)
	clone := r.encrypted(20, snap)
	r.released(clone)
	root, err := r.node("n-a").shared.content.root(ctx, r.record(clone).Map.Root)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range root.pages {
		if !p.sealed {
			t.Errorf("page %d is not encrypted", p.index)
		}
	}
	attached := r.encrypted(20, snap)
	e, _ = r.attach(attached, "n-b")
	early := connect(t, e)
	early.write(4096, pattern(77, 512)) // while the rest is being encrypted
	e, _ = r.attach(clone, "n-c")
	late := connect(t, e)
	for i := range int64(20) {
		want := pattern(byte(i), 8192)
		wantBytes(t, "encrypted at rest", late.read(i<<30+4096, 8192), want)
		if i == 0 {
			copy(want, pattern(77, 512))
		}
		wantBytes(t, "attached at once", early.read(i<<30+4096, 8192), want)
	}
	second := r.snapshot(attached)
	if err := r.node("n-b").Freeze(ctx, second); err != nil {
		t.Fatal(err)
	}
	r.completed(second)
	if root, err = r.node("n-a").shared.content.root(ctx, r.snapshotRecord(second).Map.Root); err != nil {
		t.Fatal(err)
	}
	for _, p := range root.pages {
		if !p.sealed {
			t.Errorf("page %d of a snapshot of an encrypted volume is not encrypted", p.index)
		}
	}
}

func TestEncryptedVolumeDoesNotOpenWithoutItsKey(t *testing.T) {
	r := newRig(t, 1, nil)
	id := r.encrypted(1, "")
	if _, err := r.node("n-a").Attach(context.Background(), id, r.take(id, "n-a")); err == nil {
		t.Error("it was opened")
	}
}
