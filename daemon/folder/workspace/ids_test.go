package workspace

import (
	"bytes"
	"testing"
)

func TestIDsAreOrderedButUnpredictable(t *testing.T) {
	newID := NewIDs()
	previous := newID()
	var flips [64]int
	for range 1000 {
		next := newID()
		if bytes.Compare(previous[:8], next[:8]) >= 0 {
			t.Fatalf("%x follows %x", next, previous)
		}
		for bit := range flips {
			flips[bit] += int((previous[8+bit/8] ^ next[8+bit/8]) >> (bit % 8) & 1)
		}
		previous = next
	}
	for bit, count := range flips {
		if count < 350 || count > 650 {
			t.Errorf("bit %d of the second half changes in %d of 1000 IDs", bit, count)
		}
	}
}
