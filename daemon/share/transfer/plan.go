package transfer

import (
	"context"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// maxSaveBytes limits the total size of the files in a save, so that no sum overflows.
const maxSaveBytes = 1 << 56

// A plan describes a save that has passed all checks that can be made before its content is received.
type plan struct {
	// cmd is the command that will commit the save. Until the uploads are verified, its Charge is only a lower bound.
	// Until they are stored, their changes have no Manifest.
	cmd     command.GuestCommitCmd
	uploads []upload
	// copies has the files that need no upload, because they have the same content as a version that the guest may
	// see.
	copies map[chunks.File]bool
	// room is how many bytes the save may be charged before it exceeds the share's quota.
	room int64
	// size is the total size of the new content.
	size int64
	// reused is the total size of the existing content that the save refers to: the copies, and the bases of the
	// uploads. It is counted against the guest's reuse budget.
	reused int64
}

// An upload is a file whose content the guest sends after the commit request.
type upload struct {
	change int // index in plan.cmd.Changes
	size   int64
	hash   id.Digest
	// base is the content of an existing version that the upload's ranges refer to. Chunks that the upload shares with
	// base are not charged to the quota. base may be zero.
	base chunks.File
	// growth is how much larger the file is than the content that it replaces. The plan charges this much before the
	// upload arrives.
	growth int64
}

func refuse(code protocol.Code) error { return &protocol.Refusal{Code: code} }

// planner makes a plan. Its checks only spare the member from receiving the content of a save that is bound to fail.
// The authoritative checks of rights, paths and old values are made by the state machine, when the save is applied.
type planner struct {
	*plan
	paths    meta.GuestPaths
	versions *meta.VersionFinder
	entries  *history.Tree
	dirs     map[entry.ID]entry.Location // where the save puts directories
	// bases has the entries that already serve as the base of an upload in this save. Each entry may do so only once.
	// Otherwise a small save could make the member read one large file thousands of times.
	bases map[entry.ID]bool
}

func makePlan(ctx context.Context, folder *meta.FolderView, share meta.Share, save protocol.Save) (*plan, error) {
	if len(save.Changes) == 0 || len(save.Changes) > command.MaxChanges {
		return nil, refuse(protocol.Invalid)
	}
	p := planner{
		plan:  &plan{copies: make(map[chunks.File]bool), room: roomOf(share)},
		paths: share.Paths(), versions: share.VisibleVersions(folder.Entries()), entries: folder.Entries(),
		dirs: make(map[entry.ID]entry.Location), bases: make(map[entry.ID]bool),
	}
	p.cmd = command.GuestCommitCmd{Share: share.ID, Guest: share.Guest, Save: save.ID}
	for _, c := range save.Changes {
		if c.New.Kind == entry.Dir {
			p.dirs[c.Entry] = entry.Location{Parent: c.New.Parent, Name: c.New.Name}
		}
	}
	for _, c := range save.Changes {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		if err := p.add(c); err != nil {
			return nil, err
		}
	}
	return p.plan, p.entries.Err()
}

// roomOf returns how many bytes are left of a share's quota. For a share without a quota, it returns more than any
// save can be charged.
func roomOf(share meta.Share) int64 {
	if share.Quota > 0 {
		return share.Quota - share.Used
	}
	return 2 * maxSaveBytes
}

// charge adds to the cost of the save, and fails if that exceeds the quota.
func (p *plan) charge(bytes int64) error {
	p.cmd.Charge += bytes
	if p.cmd.Charge > p.room {
		return refuse(protocol.OverQuota)
	}
	return nil
}

func entryOf(v protocol.Value) entry.Entry {
	return entry.Entry{
		Kind:       v.Kind,
		Location:   entry.Location{Parent: v.Parent, Name: v.Name},
		Content:    entry.Content{Size: v.Size, Hash: v.Hash, Target: v.Target},
		Attributes: entry.Attributes{ModTime: v.ModTime},
	}
}

func (p *planner) add(c protocol.Change) error {
	change := entry.Change{ID: c.Entry, Version: c.Version, Base: c.Base, Old: entryOf(c.Old), New: entryOf(c.New)}
	isFile := change.New.Kind == entry.File
	switch {
	case change.Check() != nil, c.Upload && !isFile, change.New.Size > maxSaveBytes-p.size:
		return refuse(protocol.Invalid)
	case c.Old.Kind == entry.Symlink, c.New.Kind == entry.Symlink:
		return forbidden("")
	}
	if err := p.checkPath(change, c.Upload); err != nil {
		return err
	}
	var err error
	switch {
	case c.Upload:
		err = p.addUpload(c, &change)
	case isFile && !change.New.SameContent(change.Old):
		err = p.addCopy(c, &change)
	}
	if err != nil {
		return err
	}
	p.cmd.Changes = append(p.cmd.Changes, change)
	return p.charge(meta.GuestChangeOverhead)
}

// checkPath refuses a change that uploads, creates or moves something to a path that is closed to guests.
func (p *planner) checkPath(change entry.Change, upload bool) error {
	stays := change.Old.Exists() && change.Old.Location == change.New.Location
	if stays && !upload {
		return nil
	}
	if !change.New.Exists() {
		return nil
	}
	if path := p.pathOf(change.New.Location); !p.paths.MayChange(path, change.New.Kind) {
		return forbidden(path)
	}
	return nil
}

// replacedSize returns the size of the existing file that a change replaces, which is deducted from the change's
// charge. It takes the smaller of the real size and the size that the guest claims, so that a guest cannot reduce its
// charge by lying.
func (p *planner) replacedSize(c protocol.Change) int64 {
	head := p.entries.Head(c.Entry)
	if head.State == entry.Redirected {
		head = p.entries.Head(head.Redirect)
	}
	if !head.IsLive() {
		return 0
	}
	return min(c.Old.Size, head.Size)
}

func (p *planner) addCopy(c protocol.Change, change *entry.Change) error {
	source, err := readableVersion(p.versions, c.Source)
	if err != nil {
		return err
	}
	if !source.SameContent(change.New) {
		return refuse(protocol.NotVisible)
	}
	change.New.Content = source.Content
	p.copies[workspace.FileOf(source.Content)] = true
	p.size += source.Size
	p.reused += source.Size
	return p.charge(max(0, source.Size-p.replacedSize(c)))
}

func (p *planner) addUpload(c protocol.Change, change *entry.Change) error {
	base, err := p.baseOf(c)
	if err != nil {
		return err
	}
	if change.New.SameContent(change.Old) {
		// The guest uploads unchanged content only if the owner's history has lost it. If Old and New had the same
		// hash, the state machine would look for the content in history and ignore the upload. So give Old a hash that
		// matches nothing.
		change.Old.Hash = id.Sum(append([]byte("gone "), c.Old.Hash[:]...))
	}
	u := upload{change: len(p.cmd.Changes), size: c.New.Size, hash: c.New.Hash, base: base}
	u.growth = max(0, u.size-min(base.Size, p.replacedSize(c)))
	p.uploads = append(p.uploads, u)
	p.size += u.size
	p.reused += base.Size
	return p.charge(u.growth)
}

func forbidden(path id.Path) error {
	if path.Check() != nil {
		path = ""
	}
	return &protocol.Refusal{Code: protocol.Forbidden, Path: string(path)}
}

// baseOf returns the existing content that an upload may refer to with ranges. That is the version c.Source if the
// guest has named one, or else the version c.Base that the guest has edited, provided that the guest may see it. The
// result is zero if there is no such content, or if another upload in the save already uses the entry.
func (p *planner) baseOf(c protocol.Change) (chunks.File, error) {
	hasSource := c.Source != protocol.VersionRef{}
	ref := c.Source
	if !hasSource {
		if c.Old.Size == 0 {
			return chunks.File{}, nil
		}
		ref = protocol.VersionRef{Entry: c.Entry, Version: c.Base}
	}
	x, err := readableVersion(p.versions, ref)
	switch {
	case err != nil:
		return chunks.File{}, err
	case hasSource && !x.Exists():
		return chunks.File{}, refuse(protocol.NotVisible)
	case p.bases[x.ID]:
		return chunks.File{}, nil
	}
	p.bases[x.ID] = true
	return workspace.FileOf(x.Content), nil
}

// pathOf returns the path that a location will have after the save. If the parent directory no longer exists, the path
// is cut short there. The path may be sent to the guest in a refusal, and must not reveal the names of deleted
// directories.
func (p *planner) pathOf(l entry.Location) id.Path {
	path := l.Name
	for range meta.MaxGuestDepth {
		dir, inSave := p.dirs[l.Parent]
		if !inSave || len(path) > id.MaxPath {
			break
		}
		path = dir.Name + "/" + path
		l = dir
	}
	if !p.entries.Head(l.Parent).IsLive() {
		return id.Path(path)
	}
	return p.entries.Path(l.Parent).Join(path)
}
