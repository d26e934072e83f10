package wire

import (
	"bytes"
	"testing"
)

// Each array is within the limit, but together they declare more values than a 32-bit int can count.
func TestPrescanRejectsNestedTruncatedArrays(t *testing.T) {
	const elements = 1 << 20
	header := []byte{0xdd, 0x00, 0x10, 0x00, 0x00}
	if err := Prescan(bytes.Repeat(header, 3000), elements); err == nil {
		t.Error("truncated arrays were accepted")
	}
}
