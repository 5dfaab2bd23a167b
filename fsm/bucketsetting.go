package fsm

import "maps"

// BucketSettings holds settings of a bucket that have no effect, because Hive supports only one value of each. They are
// stored so that a client reads back the value that it set. The keys are the settings' names in S3's requests.
type BucketSettings struct {
	Meta
	Owner  AccountID         `cbor:"1,keyasint"`
	Values map[string]string `cbor:"2,keyasint"`
}

// BucketSettingsOf is keyed by the bucket's name.
var BucketSettingsOf = NewTable(Schema[BucketName, BucketSettings]{Name: "bucket-settings", Watch: watchBucketSettings})

// SetBucketSetting replaces one setting of a bucket.
type SetBucketSetting struct {
	Name    BucketName `cbor:"1,keyasint"`
	Owner   AccountID  `cbor:"2,keyasint"`
	Setting string     `cbor:"3,keyasint"`
	Value   string     `cbor:"4,keyasint"`
}

// Check refuses a bucket that the account does not have (ErrNotFound).
func (c *SetBucketSetting) Check(v *View) error { return ownsBucket(v, c.Owner, c.Name) }

func (c *SetBucketSetting) Record(w *Writer) {
	s, _ := BucketSettingsOf.Get(&w.View, c.Name)
	values := maps.Clone(s.Values)
	if values == nil {
		values = map[string]string{}
	}
	values[c.Setting] = c.Value
	BucketSettingsOf.Put(w, c.Name, BucketSettings{Owner: c.Owner, Values: values})
}
