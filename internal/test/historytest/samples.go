package historytest

import (
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// CommitSample commits six revisions with edits, renames and a deletion.
func (f *Fixture) CommitSample() {
	f.Commit("dir d", "put d/a one", "put d/b two", "put f one") // 1
	f.Commit("put d/a three", "del f")                           // 2
	f.Commit("mv d e")                                           // 3
	f.Commit("mv e/a top", "put e/c new")                        // 4
	f.Commit("mv top last")                                      // 5
	f.Commit("put last four")                                    // 6
}

// CommitPrunedSample commits eight revisions, and prunes 2-4 and 6-7.
func (f *Fixture) CommitPrunedSample() {
	f.Commit("put f one", "put g one", "dir d", "put d/a one") // 1
	f.Commit("put f two")                                      // 2
	f.Commit("put f three", "mv g h")                          // 3
	f.Commit("put new one")                                    // 4
	f.Commit("put f five")                                     // 5
	f.Commit("put f six")                                      // 6
	f.Commit("put new seven")                                  // 7
	f.Commit("put f eight")                                    // 8
	f.Prune(2, 4)
	f.Prune(6, 7)
}

// CommitSteps commits a revision for each step that is not a pause.
func (f *Fixture) CommitSteps(message, steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		if pause, err := time.ParseDuration(step); err == nil {
			f.Now = f.Now.Add(pause)
			continue
		}
		cmd := f.PlanLines(strings.Split(step, ", ")...)
		cmd.Message = message
		f.Do(cmd)
	}
}

// Programs has the steps by which each program saves d/f, whose content was OLD, as NEW.
var Programs = map[string]string{
	"KeeWeb":           "put d/f.tmp NEW; del d/f.tmp, put d/f NEW",
	"KeePass":          "put d/f.tmp NEW; del d/f; mv d/f.tmp d/f",
	"slow draft":       "put d/f.tmp 0; 5m; put d/f.tmp NEW; del d/f; mv d/f.tmp d/f",
	"any draft name":   "put d/x NEW; del d/f; mv d/x d/f",
	"any backup name":  "mv d/f d/x; put d/f NEW; del d/x",
	"backup by a copy": "put d/f~ OLD; put d/f NEW; del d/f~",
	"draft by a copy":  "put d/x NEW; put d/f NEW; del d/x",
	"draft directory":  "dir d/x; put d/x/f NEW; del d/x/f, put d/f NEW; del d/x",
	"Excel":            "put d/~$f me; 1m; put d/A1 NEW; mv d/f d/B2.tmp; mv d/A1 d/f; del d/B2.tmp; 1m; del d/~$f",
	"LibreOffice":      "put d/.~lock.f# me; put d/lu1.tmp NEW; del d/lu1.tmp, put d/f NEW; del d/.~lock.f#",
	"vim":              "put d/.f.swp a; mv d/f d/f~; put d/f NEW; put d/.f.swp b; del d/f~; 1m; del d/.f.swp",
	"emacs":            "put d/.#f me; put d/#f# a; mv d/f d/f~; put d/f NEW; del d/#f#; del d/.#f; del d/f~",
}

// SaveThrice commits how one of the Programs changes d/f from 1 to 2, 3 and 4.
func (f *Fixture) SaveThrice(steps string) {
	f.Commit("put d/f 1")
	for _, contents := range []string{"12", "23", "34"} {
		filler := strings.NewReplacer("OLD", contents[:1], "NEW", contents[1:])
		f.CommitSteps(api.ThroughMount, filler.Replace(steps))
	}
}
