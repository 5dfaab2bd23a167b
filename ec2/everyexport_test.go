package ec2

import (
	"bytes"
	"context"
	"io"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/ec2/vmimport"
)

var exportsOfImages = kindOfResource{
	make: func(r *everyRig) func() []any {
		registered := &sdk.RegisterImageOutput{}
		r.made(ec2test.RegisterInput(r.BuildSnapshot(map[int64]byte{0: 1}), "exported"), registered)
		begun := &sdk.ExportImageOutput{}
		r.made(ec2test.ExportInput(*registered.ImageId), begun)
		return func() []any {
			return []any{
				&sdk.CancelExportTaskInput{ExportTaskId: begun.ExportImageTaskId},
				&sdk.DescribeExportImageTasksInput{},
				ec2test.ExportInput(r.image),
			}
		}
	},
	takesNothing: []string{"CancelExportTask", "ExportImage"},
	otherwise: func(in any) {
		if in, ok := in.(*sdk.ExportImageInput); ok {
			in.Description = str("another")
		}
	},
}

// wholeAPI has all operations of EC2, as the node combines them.
type wholeAPI struct {
	*Service
	*vmimport.Manager
}

// importRig also serves the operations of VM Import/Export, with alice's bucket "disks". It runs no tasks.
type importRig struct {
	*storageRig
	vmimport.Store
	api     wholeAPI
	objects map[string][]byte
}

func (*importRig) Abandon(context.Context, vmimport.ObjectName) error { return nil }

func (*importRig) Check(_ context.Context, _ *principal.Caller, o vmimport.ObjectName) error {
	if o.Account != ec2test.AliceID || o.Bucket != "disks" {
		return protocol.Errorf(403, "AccessDenied", "Access Denied")
	}
	return nil
}

func newImportRig(t testing.TB) *importRig {
	r := &importRig{storageRig: newStorageRig(t), objects: map[string][]byte{}}
	cfg := vmimport.Config{Node: "n-node1", Store: r}
	cfg.Objects = func(_ context.Context, who *principal.Caller, bucket, key string) (io.ReadCloser, int64, error) {
		b, ok := r.objects[key]
		if who.Account != ec2test.AliceID || bucket != "disks" || !ok {
			return nil, 0, protocol.Errorf(404, "NoSuchKey", "The specified key does not exist.")
		}
		return io.NopCloser(bytes.NewReader(b)), int64(len(b)), nil
	}
	r.api = wholeAPI{r.service, vmimport.New(r.service.Core, cfg)}
	r.Serve(r.api)
	return r
}
