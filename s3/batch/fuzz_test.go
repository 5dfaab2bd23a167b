package batch

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// FuzzManifest wants every manifest to end or to fail its job. Any other error would be retried for ever.
func FuzzManifest(f *testing.F) {
	const rows = "b,a%20b,\n\n\"b\",k,v1\n"
	const index = `{"destinationBucket":"arn:aws:s3:::b","fileFormat":"CSV","fileSchema":"Bucket, Key",
"files":[{"key":"file"}]}`
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := io.WriteString(z, rows); errors.Join(err, z.Close()) != nil {
		f.Fatal("cannot compress")
	}
	whole := packed.String()
	for _, file := range []string{rows, whole, whole[:20], whole[:10] + "\xff\xff", whole[:len(whole)-1] + "x"} {
		f.Add(index, file)
	}
	f.Fuzz(func(t *testing.T, index, file string) {
		s := &Service{cfg: Config{Do: func(_ context.Context, _ *principal.Caller, _ string, in any) (any, error) {
			text := file
			if in.(*sdk.GetObjectInput).Key == nil {
				text = index
			}
			return &sdk.GetObjectOutput{Body: io.NopCloser(strings.NewReader(text))}, nil
		}}}
		drain := func(tasks source, err error) {
			for err == nil {
				_, err = tasks.next(t.Context())
			}
			if !errors.Is(err, io.EOF) && !errors.As(err, &badManifest{}) {
				t.Error(err)
			}
		}
		drain(csvOf(file), nil)
		drain(s.openInventory(t.Context(), &object{s: s}, fsm.JobPosition{}))
	})
}
