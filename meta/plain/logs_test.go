package plain_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/replay"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/plain"
)

// The logs of storms (daemon/e2e, TestStorm) hold to the rules: one of a short storm that is kept here, or
// those that LOCKSTEP_LOGS names. LOCKSTEP_PATHS, a regular expression, has all told that was proposed for such paths.
func TestLogsHoldToTheRules(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob(cmp.Or(os.Getenv("LOCKSTEP_LOGS"), "testdata/*.log"))
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		log, err := replay.Load(f)
		if err != nil {
			t.Fatal(err)
		}
		j := teller{Judge: plain.New(), t: t}
		if s := os.Getenv("LOCKSTEP_PATHS"); s != "" {
			j.paths = regexp.MustCompile(s)
		}
		bad, err := replay.All(log, j, nil)
		if err != nil {
			t.Fatal(err)
		}
		if t.Logf("%s: %s", filepath.Base(name), j.Tally()); len(bad) > 0 {
			t.Errorf("%d differences:\n%s", len(bad), strings.Join(bad[:min(len(bad), 20)], "\n"))
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// teller is a Judge that logs the changes of some paths, and what became of them.
type teller struct {
	*plain.Judge
	t     *testing.T
	paths *regexp.Regexp // nil: none
}

func (j teller) Commit(before, after *meta.View, author id.Node, seq id.Sequence, c meta.CommitCmd, o meta.Outcome) []string {
	wrong := j.Judge.Commit(before, after, author, seq, c, o)
	if j.paths == nil {
		return wrong
	}
	is := func(p, q id.Path) bool { return j.paths.MatchString(string(p)) || j.paths.MatchString(string(q)) }
	var lines []string
	for _, ch := range c.Changes {
		if is(ch.From, ch.Path) {
			lines = append(lines, fmt.Sprintf("%s %s %s base %s mask %d: %s %o %s%s", [...]string{"", "put", "delete", "move"}[ch.Op],
				ch.From, ch.Path, base(ch.Base), ch.Mask, ch.Entry.Kind, ch.Entry.Mode, ch.Entry.Content.Short(), ch.Entry.Target))
		}
	}
	for _, x := range o.Changes {
		if is(x.Proposed, x.Path) {
			lines = append(lines, fmt.Sprintf("-> %s kind %d at %s base %s %s conflict %d", x.Proposed, x.Kind, x.Path, base(x.Base), x.BasePath, x.Conflict))
		}
	}
	if lines = append(lines, wrong...); len(lines) > 0 {
		j.t.Logf("node %s, sequence %d, acked %d, seen %d, revision %d\n%s", author.Short(), seq, c.Acked, c.Seen.Revision, o.Revision, strings.Join(lines, "\n"))
	}
	return wrong
}

func base(b meta.Base) string {
	if b.Own != 0 {
		return fmt.Sprintf("own(%d)", b.Own)
	}
	return b.Revision.String()
}
