package replay

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// printer is a Checker that prints the commits affecting paths that contain one of names.
type printer struct {
	out   io.Writer
	names []string
}

func (x printer) matches(all ...id.Path) bool {
	return slices.ContainsFunc(all, func(p id.Path) bool {
		return slices.ContainsFunc(x.names, func(n string) bool { return strings.Contains(string(p), n) })
	})
}

func (x printer) Commit(before, after *meta.View, author id.Node, seq id.Sequence, c meta.CommitCmd, o meta.Outcome) []string {
	var b strings.Builder
	for _, ch := range c.Changes {
		if x.matches(ch.Path, ch.From) {
			op := map[meta.Op]string{meta.OpPut: "put", meta.OpDelete: "delete", meta.OpMove: "move"}[ch.Op]
			fmt.Fprintf(&b, "  %s %q %q, base %s own(%s): %s %s, mask %d\n", op, ch.From, ch.Path, ch.Base.Revision, ch.Base.Own, ch.Entry.Kind, ch.Entry.Content.Short(), ch.Mask)
		}
	}
	for _, ch := range o.Changes {
		if x.matches(ch.Proposed, ch.Path) {
			fmt.Fprintf(&b, "  -> %q: outcome %d at %q, conflict %d\n", ch.Proposed, ch.Kind, ch.Path, ch.Conflict)
		}
	}
	err := after.Changes(c.Folder, o.Revision, func(v meta.Version) error {
		if x.matches(v.Path) {
			fmt.Fprintf(&b, "  = %q %s %s, from %q, to %q\n", v.Path, v.Entry.Kind, v.Entry.Content.Short(), v.From, v.To)
		}
		return nil
	})
	if err != nil {
		return []string{err.Error()}
	}
	if b.Len() > 0 {
		n, _, _ := before.Node(author)
		at, _ := after.AppliedIndex()
		fmt.Fprintf(x.out, "entry %d, revision %s, by %s: sequence %s, acked %s, seen %s\n%s", at, o.Revision, n.Name, seq, c.Acked, c.Seen.Revision, b.String())
	}
	return nil
}

func (printer) Other(*meta.View, id.Folder, id.Node, id.Sequence, meta.Outcome) []string { return nil }

// TestPrintSavedLog is a debugging tool. It prints the commits in the saved log LOCKSTEP_LOGS
// that affect paths containing one of the "|"-separated strings in LOCKSTEP_TELL.
func TestPrintSavedLog(t *testing.T) {
	names := os.Getenv("LOCKSTEP_TELL")
	if names == "" {
		t.Skip("set LOCKSTEP_LOGS and LOCKSTEP_TELL to print commits from a saved log")
	}
	f, err := os.Open(os.Getenv("LOCKSTEP_LOGS"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	log, err := Load(f)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := All(log, printer{os.Stdout, strings.Split(names, "|")}, nil); err != nil {
		t.Fatal(err)
	}
}
