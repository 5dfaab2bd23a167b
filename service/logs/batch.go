package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/zstd"

	"hive/fsm"
	"hive/service/logs/logsfsm"
)

// event is an element of a batch, which is a CBOR array in the order of time.
type event struct {
	_       struct{} `cbor:",toarray"`
	Time    int64    // Unix ms
	Message string
}

// storedBatch is the content of a blob: a batch, compressed with Zstandard and then encrypted.
type storedBatch struct {
	Key  []byte `cbor:"1,keyasint"` // the sealed data key
	Data []byte `cbor:"2,keyasint"`
}

// batchUse binds a ciphertext to its stream.
func batchUse(stream string) string { return "log-stream/" + stream }

// They are created when they are first used, because they keep buffers.
var (
	compressor = sync.OnceValues(func() (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(maxBatchSize), zstd.WithEncoderCRC(false))
	})
	decompressor = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(2*maxBatchSize))
	})
)

const keyReuse = 5 * time.Minute

// encode returns the blob of a batch.
func (s *Service) encode(ctx context.Context, x *logsfsm.LogGroup, stream string, events []event) (blob []byte, err error) {
	var master *fsm.CustomerKey
	if x.KMSKey != "" {
		if master, err = s.permitKey(ctx, x, string(x.KMSKey), "GenerateDataKey"); err != nil {
			return nil, err
		}
	}
	key, err := s.keys.Current(keyUse(x), master, keyReuse)
	if err != nil {
		return nil, err
	}
	zip, err := compressor()
	if err != nil {
		return nil, err
	}
	plain, err := cbor.Marshal(events)
	if err != nil {
		return nil, err
	}
	data, err := key.Seal(zip.EncodeAll(plain, nil), batchUse(stream))
	if err != nil {
		return nil, err
	}
	return cbor.Marshal(storedBatch{key.Sealed, data})
}

// load reads the events of a batch.
func (s *Service) load(ctx context.Context, x *logsfsm.LogGroup, b *logsfsm.StoredLogBatch) (events []event, err error) {
	body, err := s.cfg.Blobs.Read(ctx, b.Blob, 0, -1)
	if err == nil {
		blob := make([]byte, b.Blob.Size)
		_, err = io.ReadFull(body, blob)
		if err = errors.Join(err, body.Close()); err == nil {
			events, err = s.decode(ctx, x, b.Stream, blob)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read batch %d of %s: %w", b.Number, x.ID, err)
	}
	return events, nil
}

func (s *Service) decode(ctx context.Context, x *logsfsm.LogGroup, stream string, blob []byte) (events []event, err error) {
	var stored storedBatch
	if err := cbor.Unmarshal(blob, &stored); err != nil {
		return nil, err
	}
	if id, ok := fsm.KeyOf(stored.Key); ok {
		if _, err := s.permitKey(ctx, x, string(id), "Decrypt"); err != nil {
			return nil, err
		}
	}
	box, err := s.keys.Open(keyUse(x), stored.Key)
	if err != nil {
		return nil, err
	}
	data, err := box.Open(stored.Data, batchUse(stream))
	if err != nil {
		return nil, err
	}
	unzip, err := decompressor()
	if err != nil {
		return nil, err
	}
	if data, err = unzip.DecodeAll(data, nil); err == nil {
		err = cbor.Unmarshal(data, &events)
	}
	return events, err
}
