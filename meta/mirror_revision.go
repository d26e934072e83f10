package meta

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// mirror applies one MirrorCmd. The versions of each revision are spilled to the store, so that the next
// revision can read them. All become visible when the caller writes state.
type mirror struct {
	t      *txn
	folder Folder
	state  rowState
	now    time.Time
}

func (m *mirror) apply(cmd command.MirrorCmd) error {
	for _, p := range cmd.Pages {
		if err := m.addPage(p); err != nil {
			m.dropStaged()
			return err
		}
	}
	if !cmd.SetConflicts {
		return nil
	}
	return m.setConflicts(cmd.Conflicts)
}

func (m *mirror) addPage(p command.MirrorPage) error {
	cursor, err := m.state.cursor()
	if err != nil {
		return err
	}
	if p.Cursor.Revision <= cursor.Revision {
		return nil
	}
	if p.Number == 0 {
		m.dropStaged()
	}
	if p.After != cursor || p.Number != m.state.StagedPages {
		return refusalError(ReasonOutOfPlace)
	}
	if p.More {
		return m.stage(p)
	}
	if err := m.publish(p); err != nil {
		return err
	}
	m.dropStaged()
	m.state.Cursor = uint64(p.Cursor.Revision)
	m.state.CursorHash = wire.PutFixed(p.Cursor.Hash)
	return m.nameAuthor(p.Author, p.AuthorName)
}

func (m *mirror) stage(p command.MirrorPage) error {
	data := command.EncodeRecords(p.Records)
	m.state.StagedBytes += uint64(max(len(data), minPageCharge))
	if m.state.StagedBytes > maxStaged {
		return refusef("a revision exceeds %d MiB", maxStaged>>20)
	}
	m.t.set(stagedKey(m.folder.ID, p.Number), data)
	m.state.StagedPages++
	return nil
}

func (m *mirror) staged(page int) ([]history.Record, error) {
	data, ok, err := m.t.Get(stagedKey(m.folder.ID, page))
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("%w: staged page %d is missing", ErrCorrupt, page)
	}
	return command.DecodeRecords(data)
}

func (m *mirror) dropStaged() {
	for page := range m.state.StagedPages {
		m.t.delete(stagedKey(m.folder.ID, page))
	}
	m.state.StagedPages = 0
	m.state.StagedBytes = 0
}

func (m *mirror) nameAuthor(n id.Node, name string) error {
	if n.IsZero() || id.CheckName(name) != nil {
		return nil
	}
	old, known, err := m.t.Get(nodeKey(keyAuthor, n))
	if err != nil || string(old) == name {
		return err
	}
	if !known {
		if m.state.Authors == maxMirrorAuthors {
			return nil
		}
		m.state.Authors++
	}
	m.t.set(nodeKey(keyAuthor, n), []byte(name))
	return nil
}

// run runs do as the next commit, and keeps its state unless it fails.
func (m *mirror) run(header Commit, do func(*commit) error) error {
	if err := m.t.flush(); err != nil { // A Tree reads only the store.
		return err
	}
	head := id.Revision(m.state.Revision)
	header.Folder = m.folder.ID
	header.Revision = head + 1
	c := &commit{t: m.t, header: header, folder: m.folder, state: m.state, head: head, base: history.Open(m.t.db, m.folder.ID, head)}
	c.tree = c.base
	c.conflicts.c = c
	err := do(c)
	err = closeTree(c.tree, err)
	err = closeTree(c.base, err)
	if err == nil {
		m.state = c.state
	}
	if !isRefusal(err) {
		return err
	}
	if err := m.t.flush(); err != nil {
		return err
	}
	if err := dropAfter(m.t.db, m.folder.ID, head); err != nil {
		return err
	}
	return err
}

// publish makes a revision of the staged pages and the last one.
func (m *mirror) publish(last command.MirrorPage) error {
	header := Commit{Origin: command.OriginEdit, Node: last.Author, Time: last.Time}
	if last.After.IsNone() {
		header.Origin = command.OriginImport
	}
	if !command.IsPlausible(entry.TimeOf(header.Time)) {
		header.Time = m.now
	}
	return m.run(header, func(c *commit) error {
		for page := range last.Number {
			records, err := m.staged(page)
			if err != nil {
				return err
			}
			if err := c.writeMirrored(records); err != nil {
				return err
			}
		}
		if err := c.writeMirrored(last.Records); err != nil {
			return err
		}
		if err := c.checkMirroredTree(); err != nil {
			return err
		}
		if err := c.conflicts.forgetClosed(); err != nil {
			return err
		}
		_, err := c.publish()
		return err
	})
}

// writeMirrored spills one page. It checks each record against its entry's past, but not the tree.
func (c *commit) writeMirrored(records []history.Record) error {
	var result rules.Result
	seen := make(map[entry.ID]bool, len(records))
	for _, x := range records {
		if err := CheckMirrored(x); err != nil {
			return refusef("%v", err)
		}
		old := c.tree.At(x.ID, c.header.Revision)
		if seen[x.ID] || old.Revision == c.header.Revision {
			return refusef("entry %s is changed twice", x.ID)
		}
		seen[x.ID] = true
		if !x.Exists() {
			x.Entry = old.Entry
		}
		if !x.Exists() || x.Version == old.Version {
			continue
		}
		if err := checkSuccessor(old.Version, x.Version); err != nil {
			return err
		}
		result.Versions = append(result.Versions, x.Version)
		if x.CopyOf != entry.Root && x.CopyOf != x.ID {
			result.Conflicts = append(result.Conflicts, rules.Conflict{ID: x.CopyOf, Copy: x.ID})
		}
		if alias, ok := c.inferAlias(old.Version, x); ok {
			result.Aliases = append(result.Aliases, alias)
		}
		if command.IsPlausible(x.Saved) && x.Saved.Time().After(c.header.Saved) {
			c.header.Saved = x.Saved.Time()
		}
		if hasContent(x) {
			c.t.batch.Set(append(sourcePrefix(c.folder.ID, x.Hash), x.ID[:]...), nil)
		}
	}
	if err := c.write(result); err != nil {
		return err
	}
	return c.spill()
}

func checkSuccessor(old, next entry.Version) error {
	switch {
	case old.State == 0:
		return nil
	case old.Kind != next.Kind:
		return refusef("entry %s changes its kind", next.ID)
	case old.State == entry.Redirected || next.State == entry.Redirected:
		return refusef("entry %s has an invalid redirect", next.ID)
	}
	return nil
}

// inferAlias makes up for the aliases that the feed lacks. It assumes that the versions of a conflict copy
// were all meant for the original, until the copy is moved. Queued edits then follow them on a Fork.
func (c *commit) inferAlias(old entry.Version, x history.Record) (rules.Alias, bool) {
	alias := rules.Alias{Version: x.Version.Version, ID: x.ID, Actual: x.Location}
	if x.CopyOf != entry.Root {
		alias.Proposed = entry.Location{Parent: x.Parent, Name: rules.OriginalName(x.Name)}
		return alias, true
	}
	if old.Location != x.Location || rules.OriginalName(x.Name) == x.Name {
		return alias, false
	}
	previous, ok := c.base.Alias(old.Version)
	alias.Proposed = previous.Proposed
	return alias, ok
}

// maxMirrorDepth limits the depth of an entry that arrives in a directory. It is far more than fits in
// id.MaxPath, because moves can take the owner's paths beyond that.
const maxMirrorDepth = 1 << 16

// checkMirroredTree refuses the spilled revision unless it keeps the invariants of package rules.
func (c *commit) checkMirroredTree() error {
	check := treeCheck{before: c.base, after: c.tree, depths: map[entry.ID]int{entry.Root: 0}}
	for x := range recordsOf(c.tree, c.header.Revision) {
		if err := check.version(x.Version); err != nil {
			return err
		}
	}
	return nil
}

// treeCheck examines the versions that lead from a valid tree to another.
type treeCheck struct {
	before, after *history.Tree
	// depths has the directories that are known to lead to the root.
	depths map[entry.ID]int
}

func (k treeCheck) version(x entry.Version) error {
	old := k.before.Head(x.ID)
	if err := k.parent(old, x); err != nil {
		return err
	}
	if err := k.name(old, x); err != nil {
		return err
	}
	if x.State == entry.Redirected {
		target := k.after.Head(x.Redirect)
		if target.Kind != x.Kind || target.State == entry.Redirected {
			return refusef("entry %s has an invalid redirect", x.ID)
		}
	}
	if x.Kind == entry.Dir && !x.IsLive() {
		for range k.after.Children(x.ID) {
			return refusef("the directory %q is removed, but is not empty", x.Name)
		}
	}
	return nil
}

func (k treeCheck) parent(old, x entry.Version) error {
	if x.Parent == entry.Root {
		return nil
	}
	if x.IsLive() && !k.after.Head(x.Parent).IsLive() {
		return refusef("the parent of %q does not exist", x.Name)
	}
	if old.Parent == x.Parent {
		return nil
	}
	var chain []entry.ID
	dir := x.Parent
	depth, known := k.depths[dir]
	for !known && len(chain) < maxMirrorDepth {
		v := k.after.Head(dir)
		if v.Kind != entry.Dir {
			return refusef("the parent of %q is not a directory", x.Name)
		}
		chain = append(chain, dir)
		dir = v.Parent
		depth, known = k.depths[dir]
	}
	if depth+len(chain) >= maxMirrorDepth {
		return refusef("%q is nested too deeply, or inside itself", x.Name)
	}
	for i, dir := range chain {
		k.depths[dir] = depth + len(chain) - i
	}
	return nil
}

// name checks that x has taken its name from nobody, and has not lost it to another version of the revision.
func (k treeCheck) name(old, x entry.Version) error {
	if !x.IsLive() && x.State != entry.Hidden {
		return nil
	}
	if holder, _ := k.after.Child(x.Location); x.IsLive() && holder != x.ID {
		return refusef("the name %q is used twice", x.Name)
	}
	if old.IsLive() && old.Location == x.Location {
		return nil
	}
	if previous, ok := k.before.Child(x.Location); ok {
		if v := k.after.Head(previous); v.IsLive() && v.Location == x.Location {
			return refusef("the name %q is used twice", x.Name)
		}
	}
	return nil
}
