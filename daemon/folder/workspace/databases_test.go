package workspace

import "testing"

func FuzzDecodeDamage(f *testing.F) {
	for _, seed := range []string{"", "null", `{"x.db":{"Hash":"00","Problem":"page 2"}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, note []byte) {
		if decodeDamage(note) == nil {
			t.Fatal("SetDamage cannot add to a nil map")
		}
	})
}
