package command

import (
	"reflect"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range goldenCommands() {
		b, err := encodeCommand(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	type noOptions struct {
		Op      uint8             `codec:"o"`
		ID      []byte            `codec:"i"`
		Options map[string]string `codec:"p"`
	}
	f.Add(wire.Pack([]byte{commandVersion, numberOf[FolderCmd]()}, &noOptions{
		Op: 1, ID: wire.PutFixed(id.Folder{1}), Options: map[string]string{},
	}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCommand(b)
		if err != nil {
			return
		}
		again, err := encodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		d, err := decodeCommand(again)
		if err != nil || !reflect.DeepEqual(c, d) {
			t.Fatalf("%v\n%+v\n%+v", err, c, d)
		}
	})
}

func FuzzParseMove(f *testing.F) {
	f.Add(Move{ID: MoveID{1}, Step: MoveLeave, Other: id.Folder{2}}.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := ParseMove(b)
		if err != nil {
			return
		}
		if again, err := ParseMove(m.Bytes()); err != nil || again != m {
			t.Fatalf("%+v became %+v: %v", m, again, err)
		}
	})
}

func FuzzBody(f *testing.F) {
	for _, c := range goldenCommands() {
		b, err := Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b.bytes())
		f.Add(append([]byte{bodyVersion, bodyZstd}, compress(b.bytes()[2:])...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := Decode(b); err == nil && c == nil {
			t.Fatal("no command and no error")
		}
		if body, err := UnmarshalBody(b); err == nil {
			if _, err := UnmarshalBody(body.Marshal()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func FuzzLists(f *testing.F) {
	f.Add(encodeChanges(changesFor(creating("f", file("one")))))
	f.Add(EncodeRecords([]history.Record{{Version: entry.Version{ID: entry.ID{1}, State: entry.Deleted}}}))
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _ = decodeChanges(b)
		_, _ = DecodeRecords(b)
	})
}

func numberOf[C Command]() byte {
	return kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.typ == reflect.TypeFor[C]() })].number
}
