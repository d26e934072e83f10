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

// teller is a judge that writes down the commits that change paths in which one of the names is.
type teller struct {
	out   io.Writer
	names []string
}

func (x teller) means(all ...id.Path) bool {
	return slices.ContainsFunc(all, func(p id.Path) bool {
		return slices.ContainsFunc(x.names, func(n string) bool { return strings.Contains(string(p), n) })
	})
}

func (x teller) Commit(before, after *meta.View, author id.Node, seq id.Sequence, c meta.CommitCmd, o meta.Outcome) []string {
	var b strings.Builder
	for _, ch := range c.Changes {
		if x.means(ch.Path, ch.From) {
			op := map[meta.Op]string{meta.OpPut: "put", meta.OpDelete: "delete", meta.OpMove: "move"}[ch.Op]
			fmt.Fprintf(&b, "  %s %q %q, base %s own(%s): %s %s, mask %d\n", op, ch.From, ch.Path, ch.Base.Revision, ch.Base.Own, ch.Entry.Kind, ch.Entry.Content.Short(), ch.Mask)
		}
	}
	for _, ch := range o.Changes {
		if x.means(ch.Proposed, ch.Path) {
			fmt.Fprintf(&b, "  -> %q: outcome %d at %q, conflict %d\n", ch.Proposed, ch.Kind, ch.Path, ch.Conflict)
		}
	}
	err := after.Changes(c.Folder, o.Revision, func(v meta.Version) error {
		if x.means(v.Path) {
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

func (teller) Other(*meta.View, id.Folder, id.Node, id.Sequence, meta.Outcome) []string { return nil }

// TestTell prints what the saved log LOCKSTEP_LOGS did to paths in which a name of LOCKSTEP_TELL
// (some, between bars) is.
func TestTell(t *testing.T) {
	names := os.Getenv("LOCKSTEP_TELL")
	if names == "" {
		t.Skip("SKIPPED: LOCKSTEP_TELL names no paths")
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
	if _, err := All(log, teller{os.Stdout, strings.Split(names, "|")}, nil); err != nil {
		t.Fatal(err)
	}
}
