package linkroot

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestLinkFollowsItsFile(t *testing.T) {
	t.Parallel()
	const vim = "mv d/f d/f~; put d/f two; del d/f~"
	const keepass = "mount; put d/x two; del d/f; mv d/x d/f"
	const excel = "put d/new two; mv d/f d/old; mv d/new d/f; del d/old"
	const overBackup = "put d/f~ x; mount; del d/f, put d/f~ one; put d/f two"
	for name, c := range map[string]struct{ steps, path, text string }{
		"edit":                         {"put d/f two", "d/f", "two"},
		"rename":                       {"mv d/f g; put d/f secret", "g", "one"},
		"rename in place":              {"mv d/f d/f.old; put d/f secret", "d/f.old", "one"},
		"rename of the directory":      {"mv d e; put d/f secret", "e/f", "one"},
		"deletion":                     {"del d/f; put d/f secret", "", ""},
		"late deletion":                {"mv d/f d/g; put d/f secret; wait; del d/g", "", ""},
		"pruned late deletion":         {"mv d/f d/g; put d/f secret; wait; del d/g; put x x; prune", "", ""},
		"deletion of a backup":         {"mv d/f d/f~; wait; put d/f secret; del d/f~", "", ""},
		"deletion before a new file":   {"mv d/f d/g; del d/g; put d/f secret", "", ""},
		"directory at the path":        {"mv d/f d/f~; put d/f/secret x; del d/f~", "", ""},
		"save":                         {vim, "d/f", "two"},
		"saves":                        {vim + "; wait; mv d/f d/f~; put d/f three; del d/f~; mv d/f g", "g", "three"},
		"pruned save":                  {vim + "; put x x; prune", "d/f", "two"},
		"save that keeps its backup":   {"mv d/f d/f~; put d/f two", "d/f", "two"},
		"save with two other files":    {"put d/new two; mv d/f d/old; mv d/new d/f; del d/old", "d/f", "two"},
		"pruned save with two files":   {excel + "; put x x; prune", "d/f", "two"},
		"saves with two files":         {"mount; " + excel + "; " + excel + "; " + excel, "d/f", "two"},
		"saves that delete first":      {keepass + "; " + keepass, "d/f", "two"},
		"pruned save that deletes":     {keepass + "; put x x; prune", "d/f", "two"},
		"save after a rename":          {"mount; mv d/f d/g; put d/f secret; wait; del d/g; put d/g two", "d/g", "two"},
		"backup replaced":              {overBackup, "d/f", "two"},
		"renamed over a file":          {"put d/g x; mount; del d/f, put d/g one; put d/f secret", "", ""},
		"renamed beside an old backup": {"put d/g x, put d/f~ y; mount; del d/f, put d/g one; put d/f secret", "", ""},
		"pruned backup":                {overBackup + "; put x x; prune", "d/f", "two"},
		"deletion in a mount":          {"mount; del d/f; wait; put d/f secret", "", ""},
		"one draft name for two files": {keepass + "; put d/x secret; mv d/x d/g; " + keepass, "d/f", "two"},
		"abandoned save":               {"mv d/f d/f~; put d/f two; del d/f; mv d/f~ d/f", "d/f", "one"},
	} {
		t.Run(name, func(t *testing.T) {
			f := historytest.New(t)
			f.Commit("put d/f one")
			link := meta.Share{Folder: f.Folder, Kind: command.ShareLink, First: 1, Root: f.Position("d/f", 1).ID}
			remembered := link.Root
			head := uint64(1)
			message := ""
			for step := range strings.SplitSeq(c.steps, "; ") {
				switch step {
				case "mount":
					message = api.ThroughMount
				case "wait":
					f.Now = f.Now.Add(time.Hour)
				case "prune":
					f.Prune(2, head-1)
					if c.path != "" {
						f.Prune(1, 1)
					}
				default:
					cmd := f.PlanLines(strings.Split(step, ", ")...)
					cmd.Message = message
					f.Do(cmd)
					head++
				}
				v := f.Machine.View()
				tree := Open(v, link)
				if root, ok := Find(v, tree, link, remembered); ok {
					remembered = root.ID
				}
				_ = tree.Close()
				_ = v.Close()
			}
			v := f.Machine.View()
			defer v.Close()
			tree := Open(v, link)
			defer tree.Close()
			for _, from := range [][16]byte{link.Root, remembered} {
				root, ok := Find(v, tree, link, from)
				if ok != (c.path != "") || tree.Err() != nil {
					t.Fatalf("found: %v at %q, error: %v", ok, tree.Path(root.ID), tree.Err())
				}
				if ok && (tree.Path(root.ID) != id.Path(c.path) || root.Hash != id.Sum([]byte(c.text))) {
					t.Errorf("the link shows %q, want %q with %q", tree.Path(root.ID), c.path, c.text)
				}
			}
		})
	}
}
