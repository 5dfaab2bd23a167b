package fsm

import (
	"reflect"
	"slices"
	"testing"
)

// TestEveryNewBlobIsFoundInTheLog fails for a command with a blob that NewBlobs does not know.
func TestEveryNewBlobIsFoundInTheLog(t *testing.T) {
	ref := BlobRef{ID: BlobID{1}, Size: 7}
	for _, cmd := range []Command{
		&PutObject{Object: Object{Blob: &ref}}, &PutPart{Part: Part{Blob: &ref}}, &RecordChunks{Lineage: "l", Chunks: []Chunk{{Ref: ref}}},
		&ReplaceBlobs{Blobs: []BlobReplacement{{New: ref}}},
	} {
		entry, err := EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := NewBlobs(entry); err != nil || len(got) != 1 || got[0] != ref {
			t.Errorf("%T: %v, %v", cmd, got, err)
		}
	}
	var with []Kind
	for kind, row := range kinds {
		if _, declared := row.New().(BlobKeeper); !declared && row.Class == Index && hasBlob(reflect.TypeOf(row.New()), 0) {
			with = append(with, kind)
		}
	}
	slices.Sort(with)
	// CompleteUpload moves the blobs of parts, and CommitRename those of another key.
	want := []Kind{
		KindOf(&PutObject{}), KindOf(&PutPart{}), KindOf(&CompleteUpload{}), KindOf(&ReplaceBlobs{}),
		KindOf(&CommitRename{}), KindOf(&RecordChunks{}),
	}
	if !slices.Equal(with, want) {
		t.Errorf("commands %v have blobs: NewBlobs must know them, or they must implement BlobKeeper", with)
	}
}

func hasBlob(of reflect.Type, depth int) bool {
	switch {
	case of == reflect.TypeFor[BlobRef]():
		return true
	case depth > 10:
		return false
	case of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice || of.Kind() == reflect.Map:
		return hasBlob(of.Elem(), depth+1)
	case of.Kind() == reflect.Struct:
		for i := range of.NumField() {
			if hasBlob(of.Field(i).Type, depth+1) {
				return true
			}
		}
	}
	return false
}
