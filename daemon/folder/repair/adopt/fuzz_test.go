package adopt

import "testing"

func FuzzDecodeBases(f *testing.F) {
	f.Add(make([]byte, baseSize+1))
	f.Fuzz(func(t *testing.T, data []byte) {
		if bases := decodeBases(data); len(bases)*baseSize > len(data) {
			t.Errorf("%d bytes have %d bases", len(data), len(bases))
		}
	})
}
