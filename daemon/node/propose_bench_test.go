package node

import (
	"fmt"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// BenchmarkProposeApply measures metadata commits, from durable queuing until three voters have
// applied them. puts is the number of paths per commit, ahead the number of commits in flight
// per folder, and lanes the number of folders.
func BenchmarkProposeApply(b *testing.B) {
	nodes := voterCluster(b)
	for _, c := range []struct{ puts, ahead, lanes, author int }{
		{1000, 1, 1, 0},
		{1000, 8, 1, 0},
		{1000, 8, 1, 1},
		{10000, 2, 1, 0},
		{1, 1, 1, 0},
		{1, 64, 1, 0},
		{1, 64, 1, 1},
		{1, 16, 32, 0},
	} {
		name := fmt.Sprintf("puts=%d/ahead=%d/lanes=%d/by=%s", c.puts, c.ahead, c.lanes, []string{"leader", "follower"}[c.author])
		b.Run(name, func(b *testing.B) { benchPropose(b, nodes, nodes[c.author], c.puts, c.ahead, c.lanes) })
	}
}

func benchPropose(b *testing.B, nodes []*node, author *node, puts, ahead, lanes int) {
	b.ReportAllocs()
	type writer struct {
		folder id.Folder
		n      int
	}
	ws := make([]writer, min(lanes, b.N))
	for i := range ws {
		ws[i] = writer{id.NewFolder(), b.N/len(ws) + min(1, max(0, b.N%len(ws)-i))}
		out, err := author.proposer.Do(b.Context(), command.FolderCmd{
			Op: command.FolderCreate, ID: ws[i].folder, Name: "b" + ws[i].folder.String(),
		})
		if err != nil || out.Kind != meta.Accepted {
			b.Fatal(out, err)
		}
	}
	b.ResetTimer()
	var all sync.WaitGroup
	for _, w := range ws {
		all.Go(func() {
			if err := benchLane(b, author, w.folder, w.n, puts, ahead); err != nil {
				b.Error(err)
			}
		})
	}
	all.Wait()
	for _, n := range nodes {
		if err := n.raft.WaitApplied(b.Context(), author.machine.AppliedIndex()); err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	b.ReportMetric(float64(b.N*puts)/b.Elapsed().Seconds(), "changes/s")
	for _, n := range nodes {
		benchCheck(b, n, ws[0].folder, ws[0].n)
	}
}

// benchCheck checks that a node has all commits.
func benchCheck(b *testing.B, n *node, f id.Folder, commits int) {
	b.Helper()
	v := n.machine.View()
	defer v.Close()
	if h, err := v.In(f).Head(); err != nil || h.Revision != id.Revision(commits) {
		b.Errorf("revision %d of %s, want %d (%v)", h.Revision, n.cfg.Name, commits, err)
	}
}

// benchLane queues commits with at most ahead in flight. Like the folder engine, it dequeues
// applied commits in the next batch.
func benchLane(b *testing.B, author *node, f id.Folder, commits, puts, ahead int) error {
	newID, dir := workspace.NewIDs(), local.Row{}
	lane, err := author.proposer.Lane(f)
	if err != nil {
		return err
	}
	changed, stop := author.machine.Watch()
	defer stop()
	last := func() (id.Sequence, error) {
		v := author.machine.View()
		defer v.Close()
		l, err := v.Lane(author.self, f)
		return l.Last, err
	}
	done := id.Sequence(0)
	for i := range commits + ahead {
		want := id.Sequence(max(0, min(commits, i+1-ahead)))
		applied := done
		for applied < want {
			if applied, err = last(); err != nil {
				return err
			}
			if applied < want {
				select {
				case <-changed:
				case <-b.Context().Done():
					return b.Context().Err()
				}
			}
		}
		batch := author.local.NewBatch()
		for ; done < applied; done++ {
			batch.Dequeue(f, done+1)
		}
		if i >= commits {
			if err := batch.Commit(false); err != nil {
				return err
			}
			continue
		}
		tx := lane.Begin()
		cmd := command.CommitCmd{
			Folder: f, Origin: command.OriginEdit, Acked: done, Changes: make([]entry.Change, 0, puts+puts/1000+1),
		}
		for k := range puts {
			n := i*puts + k
			if n%1000 == 0 {
				dir = local.Row{ID: newID(), Version: newID(), Entry: entry.Entry{Kind: entry.Dir, Location: entry.Location{Name: fmt.Sprint("src-", n/1000)}}}
				cmd.Changes = append(cmd.Changes, entry.Change{ID: dir.ID, Version: dir.Version, New: dir.Entry})
			}
			sum := id.Sum(fmt.Append(nil, n))
			file := entry.Entry{
				Kind:       entry.File,
				Content:    entry.Content{Size: int64(n), Hash: sum},
				Attributes: entry.Attributes{Mode: 0o644, ModTime: filetime.Unix(0, 1_700_000_000_000_000_000+int64(n)*1_234_567)},
			}
			row := local.Row{
				ID: newID(), Version: newID(), Entry: file.At(entry.Location{Parent: dir.ID, Name: fmt.Sprintf("file-%d.go", n)}),
				Stat: vfs.Stat{Kind: vfs.File, Size: file.Size, MTime: file.ModTime, CTime: file.ModTime.UnixNano(), Ino: uint64(n + 1), Mode: 0o644},
			}
			cmd.Changes = append(cmd.Changes, entry.Change{ID: row.ID, Version: row.Version, New: row.Entry})
			batch.Update(f, reconcile.Update{Path: id.Path(dir.Name).Join(row.Name), New: row})
		}
		if err := tx.Commit(batch, cmd); err != nil {
			return err
		}
	}
	return nil
}
