package access

import (
	"fmt"
	"testing"

	"hive/awsd/auth/policy"
)

func TestDocumentCacheIsBounded(t *testing.T) {
	text := func(i int) string {
		return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b%d"}]}`, i)
	}
	var d documents
	for i := range 5 * generation {
		if _, err := d.parse(text(i), policy.Identity); err != nil {
			t.Fatal(err)
		}
		if len(d.young)+len(d.old) > 2*generation {
			t.Fatal("the cache grows without end")
		}
	}
	one, err1 := d.parse(text(0), policy.Identity)
	two, err2 := d.parse(text(0), policy.Identity)
	if one != two || err1 != nil || err2 != nil {
		t.Errorf("%p, %p, %v, %v", one, two, err1, err2)
	}
}
