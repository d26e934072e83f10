package foldertest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// CommitQueue applies the queued commits and empties the queue. It fails the test unless their content
// can be read from the chunk store.
func (f *Folder) CommitQueue() {
	f.t.Helper()
	ws := f.Workspace
	var queue []local.Item
	f.Must(ws.Local.Queue(ws.ID, 1, func(it local.Item) error {
		it.Body = slices.Clone(it.Body)
		queue = append(queue, it)
		return nil
	}))
	for _, it := range queue {
		cmd, err := propose.Decode(it.Body)
		f.Must(err)
		f.commit(cmd.(command.CommitCmd))
		b := ws.Local.NewBatch()
		b.Dequeue(ws.ID, it.Sequence)
		f.Must(b.Commit(false))
	}
}

func (f *Folder) commit(cmd command.CommitCmd) {
	f.t.Helper()
	cmd.Acked = 0 // The history numbers the commands itself.
	before := f.Workspace.Machine.View()
	defer before.Close()
	f.history.Do(cmd)
	f.Commits = append(f.Commits, cmd)
	after := f.Workspace.Machine.View()
	defer after.Close()

	var changes []string
	for _, c := range cmd.Changes {
		from := before.In(cmd.Folder).Entries().Path(c.ID)
		to := after.In(cmd.Folder).Entries().Path(c.ID)
		switch {
		case entry.OnlyDirTime(c.Old, c.New):
		case !c.New.Exists():
			changes = append(changes, "delete "+string(from))
		case !c.Old.Exists():
			changes = append(changes, "create "+f.word(to, c.New))
		case c.Old.Location != c.New.Location:
			changes = append(changes, fmt.Sprintf("move %s %s", from, f.word(to, c.New)))
		default:
			changes = append(changes, "edit "+f.word(to, c.New))
		}
	}
	if len(changes) > 0 {
		slices.Sort(changes)
		f.unchecked = append(f.unchecked, strings.Join(changes, ", "))
	}
}

// Expect checks the commits since the last call. Each is a sorted list of changes, such as
// "create d/, delete f, edit g=1, move h d/h=2". Changes to only a directory's time are left out.
func (f *Folder) Expect(commits ...string) {
	f.t.Helper()
	if !slices.Equal(f.unchecked, commits) {
		f.t.Fatalf("committed %q, want %q", f.unchecked, commits)
	}
	f.unchecked = nil
}

// Given runs a script of Edit and commits the result, which Expect then leaves out.
func (f *Folder) Given(script string) {
	f.t.Helper()
	f.Edit(script)
	f.Sync()
	f.unchecked = nil
}

// History returns the cluster's state, for a test that decides by itself what is committed.
func (f *Folder) History() *historytest.Fixture { return f.history }

// ReplaceHistory gives the stopped folder a new history that consists of the given commits, and returns it.
func (f *Folder) ReplaceHistory(commits []command.CommitCmd) *historytest.Fixture {
	f.history = historytest.New(f.t)
	f.Workspace.Machine = f.history.Machine
	for _, cmd := range commits {
		f.history.Do(cmd)
	}
	return f.history
}

// Head returns the committed tree in sorted order, with the content from the chunk store.
func (f *Folder) Head() string {
	f.t.Helper()
	view := f.Workspace.Machine.View()
	defer view.Close()
	folder := view.In(f.Workspace.ID)
	head, err := folder.Head()
	f.Must(err)
	var words []string
	f.Must(folder.Tree("", head.Revision, func(v meta.Version) error {
		words = append(words, f.word(v.Path, v.Entry))
		return nil
	}))
	slices.Sort(words)
	return strings.Join(words, " ")
}

// word describes a committed entry.
func (f *Folder) word(p id.Path, e entry.Entry) string {
	f.t.Helper()
	switch e.Kind {
	case entry.Dir:
		return string(p) + "/"
	case entry.Symlink:
		return string(p) + "->" + e.Target
	}
	return FileWord(p, f.Stored(e.Content))
}

// Stored reads content from the chunk store, and checks it against its hash.
func (f *Folder) Stored(c entry.Content) []byte {
	f.t.Helper()
	store := f.Workspace.Chunks
	data := make([]byte, 0, c.Size)
	for row, err := range store.Rows(f.t.Context(), workspace.FileOf(c), nil) {
		f.Must(err)
		chunk, err := store.Get(f.t.Context(), row.ID, chunks.Chunk, nil)
		f.Must(err)
		data = append(data, chunk...)
	}
	if id.Sum(data) != c.Hash {
		f.t.Fatalf("the %d stored bytes do not have the committed hash", len(data))
	}
	return data
}

// FileWord returns the word for a file. Long content is replaced by its size and hash.
func FileWord(p id.Path, data []byte) string {
	if len(data) > 40 {
		sum := id.Sum(data)
		return fmt.Sprintf("%s=<%d:%x>", string(p), len(data), sum[:4])
	}
	return fmt.Sprintf("%s=%s", string(p), data)
}
