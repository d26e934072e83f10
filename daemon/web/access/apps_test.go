package access

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func FuzzParseIdentity(f *testing.F) {
	known := identityOf(id.Folder{0x80, 1}, entry.ID{2, 3})
	f.Add(known.ID)
	f.Add("12345")
	f.Fuzz(func(t *testing.T, text string) {
		number, _ := ParseIdentity(text)
		if number < 0 {
			t.Errorf("%q has the number %d", text, number)
		}
		if text == known.ID && number != known.Number {
			t.Errorf("got %d, want %d", number, known.Number)
		}
	})
}
