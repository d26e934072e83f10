package appmeta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func FuzzStoredValue(f *testing.F) {
	local, err := kv.Open("", kv.Options{InMemory: true})
	if err != nil {
		f.Fatal(err)
	}
	defer local.Close()
	s := New(Options{Local: local})
	f.Add([]byte(`{"created":5,"live_photo":7}`))
	f.Add([]byte(`{"created":"5"}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		var folder id.Folder
		file, content := entry.ID{1}, chunks.File{Size: 1}
		s.set(keyOf(keyChecksum, folder, content.Content[:]), value)
		if sum, isKnown := s.Checksum(folder, content); isKnown && string(sum[:]) != string(value) {
			t.Errorf("%x is read as the checksum %x", value, sum)
		}
		s.set(keyOf(keyProperties, folder, file[:]), value)
		read := s.Properties(folder, file)
		s.SetProperties(folder, file, read)
		if again := s.Properties(folder, file); again != read {
			t.Errorf("%+v is stored as %+v", read, again)
		}
	})
}
