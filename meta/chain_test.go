package meta

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// CheckChain must report a modified or missing version or header at the right revision.
func TestCheckChain(t *testing.T) {
	t.Parallel()
	setup := func(t *testing.T) *world {
		w := newWorld(t)
		w.commit(nodeA, put("f", command.Base{}, file("one")), put("g", command.Base{}, file("two")))
		w.commit(nodeA, put("f", w.head(), file("three")))
		w.commit(nodeB, put("g", w.head(), file("four")))
		return w
	}
	for name, c := range map[string]struct {
		corrupt func(w *world, set func(k, v []byte), drop func(k []byte))
		want    []ChainCheck
	}{
		"intact": {func(*world, func(k, v []byte), func([]byte)) {}, nil},
		"modified version": {func(w *world, set func(k, v []byte), _ func([]byte)) {
			other, _, err := w.db.Get(w.versionKey("f", 1))
			w.ok(err)
			set(w.versionKey("f", 2), other)
		}, []ChainCheck{{Revision: 2, Fault: "its file versions do not match its hash"}}},
		"missing version": {func(w *world, _ func(k, v []byte), drop func([]byte)) {
			key := w.versionKey("f", 1)
			drop(key)
			drop(append(appendUint64(folderKey('r', w.folder), 1), key[17:33]...))
		}, []ChainCheck{{Revision: 1, Fault: "some of its file versions are missing"}}},
		"modified header": {func(w *world, set func(k, v []byte), _ func([]byte)) {
			v := w.m.View()
			defer v.Close()
			c, _, err := v.In(w.folder).Commit(2)
			if err != nil {
				w.t.Fatal(err)
			}
			c.Message = "tampered"
			set(commitKey(w.folder, 2), packRow(c.row()))
		}, []ChainCheck{{Revision: 2, Fault: "its header does not match its hash"}}},
		"missing header": {func(w *world, _ func(k, v []byte), drop func([]byte)) { drop(commitKey(w.folder, 2)) },
			[]ChainCheck{{Revision: 2, Fault: "its header is missing"}, {Revision: 3, Fault: "its header does not match its hash"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := setup(t)
			b := w.db.NewBatch()
			c.corrupt(w, b.Set, b.Delete)
			if err := b.Commit(false); err != nil {
				t.Fatal(err)
			}
			v := w.m.View()
			defer v.Close()
			for _, from := range []id.Revision{0, 2} {
				var got []ChainCheck
				if err := v.In(w.folder).CheckChain(from, func(c ChainCheck) error {
					if c.Fault != "" || c.HeaderOnly {
						got = append(got, c)
					}
					return nil
				}); err != nil {
					t.Fatal(err)
				}
				want := slices.DeleteFunc(slices.Clone(c.want), func(c ChainCheck) bool { return c.Revision < from })
				if !slices.Equal(got, want) {
					t.Errorf("from %s: %+v, want %+v", from, got, want)
				}
			}
		})
	}
}

// Conflict records affect later commits, so the hash chain must cover them.
func TestChainCoversConflicts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("f", command.Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, put("f", b, file("two")))
	w.commit(nodeB, del("f", b)) // creates a conflict record but no revision
	w.commit(nodeA, put("g", command.Base{}, dir()))
	records := func() id.Digest {
		v := w.m.View()
		defer v.Close()
		c, err := v.In(w.folder).Head()
		x, _, err2 := v.In(w.folder).Conflict(1)
		if err != nil || err2 != nil || c.Records != recordsHash(id.Digest{}, x) {
			t.Errorf("%s %v %v", c.Records, err, err2)
		}
		return c.Records
	}
	if records().IsZero() || w.head().Revision != 3 {
		t.Error("the record is not in the chain")
	}
}
