package status

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folders"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

const noticeTimeFormat = "2006-01-02 15:04"

// Notices describes incidents that the node handled by itself but that the user
// should know about. All fields are required.
type Notices struct {
	Home       home.Dir
	Local      *local.DB
	Machine    *meta.Machine
	Raft       *raftnode.Node
	Folders    *folders.Manager
	DiskErrors *DiskErrors
	// Repair describes the repair of lost chunks, or returns "" if there is none.
	Repair func() string
}

// Storage describes damage to this node's data and how it is being repaired.
func (n *Notices) Storage() []string {
	out := quarantineNotices(n.Home)
	for _, s := range []string{n.Repair(), n.DiskErrors.notice(time.Now())} {
		if s != "" {
			out = append(out, s)
		}
	}
	if found, repaired := n.Raft.SnapshotCorruption(); !found.IsZero() {
		text := "a Raft snapshot was corrupt and is being replaced"
		if repaired {
			text = "a Raft snapshot was corrupt and has been replaced; nothing was lost"
		}
		out = append(out, found.Local().Format(noticeTimeFormat)+": "+text)
	}
	if err := n.Raft.SnapshotError(); err != nil {
		hint := "it will be retried automatically"
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			hint = "free some space (or inodes, if `df -i` shows none) and it will be retried"
		}
		out = append(out, fmt.Sprintf("the Raft log is growing because a snapshot cannot be written: %v; %s", err, hint))
	}
	return out
}

// quarantineNotices describes the most recently quarantined copy of each store.
func quarantineNotices(dir home.Dir) (out []string) {
	entries, err := os.ReadDir(dir.QuarantineDir())
	if err != nil {
		return nil // nothing has been quarantined
	}
	// Names start with a timestamp, so the entries are in chronological order.
	latest := make(map[string]string)
	for _, e := range entries {
		_, part, _ := strings.Cut(e.Name(), "-")
		part, _, _ = strings.Cut(part, ".")
		latest[part] = e.Name()
	}
	for _, p := range []struct{ part, text string }{
		{home.PartLocal, "the local index was corrupt and is rebuilt from the files on disk; uncommitted edits are committed in their current state"},
		{home.PartMappings, "the backup copy of the folder locations was corrupt and was rewritten; nothing was lost"},
		{home.PartMeta, "the metadata store was corrupt and is rebuilt from the Raft log and other members"},
	} {
		name := latest[p.part]
		stamp := name[:min(len(name), len(home.QuarantineTimeFormat))]
		if at, err := time.Parse(home.QuarantineTimeFormat, stamp); err == nil {
			out = append(out, fmt.Sprintf("%s: %s (you can delete the corrupt copy at %s)",
				at.Local().Format(noticeTimeFormat), p.text, filepath.Join(dir.QuarantineDir(), name)))
		}
	}
	return out
}

// Cluster describes recent rejoins, recoveries and folder removals, or returns "".
func (n *Notices) Cluster() string {
	out := n.rejoin()
	for _, f := range n.Folders.RecentlyRemoved() {
		out = append(out, fmt.Sprintf("folder %q was removed from the cluster; its files remain at %s", f.Name, f.Root))
	}
	v := n.Machine.View()
	defer v.Close()
	if lost, err := v.LostNodes(); err == nil && len(lost) > 0 {
		var names []string
		for _, r := range lost {
			names = append(names, r.Name)
		}
		out = append(out, "the cluster was recovered without these nodes: "+strings.Join(names, ", "),
			"they rejoin automatically when they return, unless you run `lockstep node rm NAME`")
	}
	return strings.Join(out, "; ")
}

func (n *Notices) rejoin() []string {
	var r cluster.RejoinRecord
	if _, err := home.ReadNote(n.Local, cluster.RejoinNote, &r); err != nil || time.Since(r.At) > cluster.RejoinNoticePeriod {
		return nil
	}
	at := r.At.Local().Format(noticeTimeFormat)
	if r.Alone {
		return []string{fmt.Sprintf("this node recovered the cluster as its only member at %s because %s", at, r.Why)}
	}
	out := []string{fmt.Sprintf("this node rejoined as a new member at %s because %s; its files and uncommitted changes were kept", at, r.Why)}
	if len(n.Home.Branches()) > 0 {
		out = append(out, "old versions that only this node had are archived in its home directory")
	}
	return out
}
