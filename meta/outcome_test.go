package meta

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Acknowledging across a huge sequence gap must not visit every number in it.
func TestTrimAcrossSequenceGap(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeB, put("f", command.Base{}, dir()))
	b2 := id.Node{0xb2}
	w.must(w.replace(nodeA, nodeB, b2))
	w.seqs[b2][w.folder] = 1 << 60
	w.must(w.do(b2, command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Acked: 1 << 60}))
	rows := 0
	w.ok(reader{w.db}.prefix(laneKey(keyOutcome, b2, w.folder), func(_, _ []byte) error { rows++; return nil }))
	if rows != 1 {
		t.Errorf("%d outcome rows remain, want 1", rows)
	}
	w.seqs[b2][id.Folder{}] = math.MaxUint64 - 1
	w.must(w.do(b2, command.InviteCmd{
		Op: command.InviteAdd, Hash: id.Sum([]byte("last")), Expires: w.now.Add(time.Hour),
	}))
}

// A refusal reason that quotes its input is truncated.
func TestReasonIsTruncated(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, c := range []command.Command{
		command.TagCmd{Folder: w.folder, Name: strings.Repeat("\x00", 1<<20), Revision: 1},
		command.CommitCmd{
			Folder: w.folder, Origin: command.OriginEdit,
			Changes: fresh(put(id.Path(strings.Repeat("\x00", id.MaxPath)), command.Base{}, dir())),
		},
	} {
		if reason := w.reason(w.do(nodeA, c)); reason == "" || len(reason) > maxReason {
			t.Errorf("%T: reason has %d bytes, want 1 to maxReason", c, len(reason))
		}
	}
}
