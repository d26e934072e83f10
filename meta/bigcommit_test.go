package meta

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// TestReadCommit: a large commit is read as if it were decoded as a whole, also where bytes of it are others:
// else nodes of one cluster could read a log differently.
func TestReadCommit(t *testing.T) {
	t.Parallel()
	raw := largeCommit(t)
	r := rand.New(rand.NewPCG(1, 2))
	read, odd := 0, 0
	for i := range testutil.Scale(2_000, 20_000) {
		data := slices.Clone(raw)
		for range min(i, 1+r.IntN(2)) {
			data[r.IntN(len(data))] = byte(r.Uint32())
		}
		switch err := readBothWays(t, data); {
		case err == nil:
			read++
		case errors.Is(err, errLayout):
			odd++
		}
	}
	if read < 100 || odd == 0 {
		t.Errorf("only %d could be read, %d were laid out otherwise", read, odd)
	}
}

// FuzzReadCommit calls readCommit itself: what FuzzDecodeCommand makes is too short to be read change by change.
func FuzzReadCommit(f *testing.F) {
	f.Add(largeCommit(f))
	f.Fuzz(func(t *testing.T, data []byte) { _ = readBothWays(t, data) })
}

// largeCommit is one as encodeCommand lays it out, without its version and kind.
func largeCommit(t testing.TB) []byte {
	c := CommitCmd{Folder: id.Folder{1}, Origin: OriginEdit, Message: "m", Acked: 7, Seen: Base{Revision: 3, Hash: [8]byte{1}}}
	for i := range 12 {
		c.Changes = append(c.Changes, put(id.Path(fmt.Sprint("f", i)), Base{Revision: 2, Hash: [8]byte{2}}, file(strings.Repeat("x", i))), mv("a", "b", own(3)))
	}
	raw, err := encodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	return raw[2:]
}

// readBothWays fails unless a commit that is read change by change is what it is as a whole. It returns why it
// cannot be read.
func readBothWays(t *testing.T, data []byte) error {
	if _, err := prescan(data); err != nil {
		return err // neither sees it
	}
	var all []Change
	got, err := streamCommit(data, func(ch Change) { all = append(all, ch) })
	if errors.Is(err, errLayout) {
		return err
	}
	got.Changes = all
	want, werr := decodeInto(data, new(wireCommit), fromWireCommit)
	if (err == nil) != (werr == nil) {
		t.Fatalf("%x\nread in parts: %v\nas a whole: %v", data, err, werr)
	}
	if err != nil {
		return err
	}
	if len(all) == 0 {
		got.Changes = want.(CommitCmd).Changes
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%x\nread in parts: %+v\nas a whole: %+v", data, got, want)
	}
	return nil
}
