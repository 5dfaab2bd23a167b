package fsm

import (
	"encoding/hex"
	"testing"
)

var blobGolden = []Command{
	&SettleOwed{Settled: []Settled{{Blob: BlobID{1, 2, 3}, Shard: 2, Node: "n-node3"}}},
	&SweepGarbage{Blobs: []BlobID{{1, 2, 3}}},
}

func TestGoldenBytesOfAKeyedBlobStay(t *testing.T) {
	record := KeyedBlob{BlobRef{ID: BlobID{1}, Partition: 2, K: 3, M: 4, Size: 5}}
	checkGolden(t, "testdata/records/keyed-blob.hex", hex.EncodeToString(must(encoder.Marshal(record))))
}
