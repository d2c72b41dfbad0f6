package wire_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

func FuzzClientHello(f *testing.F) {
	f.Add([]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 7}, uint16(0))
	f.Add([]byte{22, 3, 1, 0xff, 0xff, 1, 0xff, 0xff, 0xff}, uint16(2))
	f.Add(make([]byte, 16<<10-4), uint16(1000))
	f.Add(make([]byte, 16<<10-3), uint16(16<<10-1))
	f.Fuzz(func(t *testing.T, data []byte, split uint16) {
		if hello := wire.ClientHello(data); hello != nil &&
			(len(hello) > 16<<10 || len(hello) != 4+int(binary.BigEndian.Uint32(hello)&0xffffff)) {
			t.Errorf("arbitrary records gave %x", hello)
		}

		want := append(binary.BigEndian.AppendUint32(nil, 1<<24|uint32(len(data))), data...)
		var records []byte
		for part := range slices.Chunk(want, 1+int(split)%(16<<10)) {
			records = append(binary.BigEndian.AppendUint16(append(records, 22, 3, 1), uint16(len(part))), part...)
		}

		if len(want) > 16<<10 {
			want = nil
		}
		if got := wire.ClientHello(append(records, 20, 3, 3, 0, 1, 1)); !bytes.Equal(got, want) {
			t.Errorf("got %d bytes, want %d", len(got), len(want))
		}
		if got := wire.ClientHello(records[:len(records)-1]); got != nil {
			t.Errorf("an incomplete hello gave %d bytes", len(got))
		}
	})
}
