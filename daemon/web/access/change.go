package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/share/transfer"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// beginTimeout limits the wait for the cluster before a change begins.
const beginTimeout = time.Minute

// Change makes one change for a login or a device, and returns once this machine has applied it. The result has
// the new revision, if there is one. c.Folder is ignored, and c.Base must be from this package. data is only for
// api.DriveSave. An upload-only login can make a directory that exists, and then sees it.
func (a *Access) Change(ctx context.Context, c api.DriveChange, data io.Reader) (api.DriveEntry, error) {
	if a.share.Kind != command.ShareLogin && !a.share.Kind.SeesHistory() {
		return api.DriveEntry{}, errForbidden
	}
	var existing *api.DriveEntry
	err := a.look(func(s *sight) (err error) {
		// The first request may have taken away the paths that the checks need.
		if existing, err = s.firstAnswer(c.Key); err != nil || existing != nil {
			return err
		}
		if c, err = s.locateChange(c); err != nil {
			return err
		}
		if err := s.checkChange(c); err != nil || !s.share.UploadOnly {
			return err
		}
		existing, err = s.checkUpload(c)
		return err
	})
	if err != nil {
		return api.DriveEntry{}, err
	}
	if existing != nil {
		return *existing, nil
	}
	saved, err := a.commit(ctx, c, data)
	err = a.explainFull(err)
	mayHaveRaced := a.share.UploadOnly && c.Action == api.DriveMakeDirectory && codeOf(err) == reason.DriveExists.Code()
	if mayHaveRaced {
		err = a.look(func(s *sight) (err error) {
			existing, err = s.checkUpload(c)
			return err
		})
		if err == nil && existing != nil {
			return *existing, nil
		}
		return api.DriveEntry{}, errNotOwn
	}
	return saved, err
}

// firstAnswer returns the result of the share's change that had a key, or nil if there was none.
func (s *sight) firstAnswer(key string) (*api.DriveEntry, error) {
	commit := s.share.CommitID(command.KeyOf(s.share.Guest, key))
	first, err := drive.FirstAnswer(s.view.In(s.share.Folder), s.tree, commit)
	if first.Revision == 0 {
		return nil, err
	}
	return &first, err
}

// checkChange refuses a change by its paths alone.
func (s *sight) checkChange(c api.DriveChange) error {
	p := id.Path(c.Path)
	switch {
	case !s.share.Write:
		return pathError(reason.DriveReadOnly, p)
	case p.Check() != nil:
		return invalidPath(p)
	case c.Action == api.DriveMakeSymlink:
		return errSymlink
	}
	parent, err := s.find(p.Dir())
	if err != nil {
		return err
	}
	if parent.Kind != entry.Dir {
		return pathError(reason.DriveNotDirectory, p.Dir())
	}
	if c.Action == api.DriveSave && s.child(parent, p.Base()).Kind == entry.Symlink {
		return errSymlink
	}
	switch c.Action {
	case api.DriveRename, api.DriveCopy:
		if c.From == "" { // The root's own name and place are outside it.
			return pathError(reason.DriveInvalidPath, "")
		}
		_, err = s.find(id.Path(c.From))
	case api.DriveRemove, api.DriveSetAttributes:
		_, err = s.find(p)
	}
	return err
}

// checkUpload refuses what an upload-only login may not do. If c makes a directory that exists, it returns that.
func (s *sight) checkUpload(c api.DriveChange) (*api.DriveEntry, error) {
	p := id.Path(c.Path)
	parent, err := s.find(p.Dir())
	if err != nil {
		return nil, err
	}
	target := s.child(parent, p.Base())
	switch {
	case c.Action == api.DriveRemove, c.Action == api.DriveCopy:
		return nil, errOnlyAdds
	case strings.Contains("/"+string(p), "/."): // Programs obey hidden files, and people overlook them.
		return nil, errors.Join(errHiddenName, pathError(reason.DriveIgnored, p))
	case c.Action == api.DriveMakeDirectory && target.Kind == entry.Dir:
		if !s.sees(target) {
			s.uploads.claim(target.ID)
		}
		return new(s.describe(target)), nil
	case target.IsLive() && !s.owns(target):
		return nil, errNotOwn
	}
	return nil, nil
}

// takeTurn waits for as long as ctx lives, because the uploads ahead may be long. The server limits the
// requests that wait, and ends uploads that stall.
func (m *memory) takeTurn(ctx context.Context, action api.DriveAction) (release func(), _ error) {
	turns := m.changes
	if action == api.DriveSave {
		turns = m.saves
	}
	if err := turns.Acquire(ctx, 1); err != nil {
		return nil, ErrUnavailable
	}
	return func() { turns.Release(1) }, nil
}

// commit makes a change whose paths are relative to the share's root. If that has an effect, the same revision makes
// the changes in also.
func (a *Access) commit(ctx context.Context, c api.DriveChange, data io.Reader, also ...entry.Change) (api.DriveEntry, error) {
	release, err := a.memory.takeTurn(ctx, c.Action)
	if err != nil {
		return api.DriveEntry{}, err
	}
	defer release()

	to := &committer{access: a, base: c.Base, also: also, key: command.KeyOf(a.share.Guest, c.Key)}
	err = a.look(func(s *sight) error {
		to.share = s.share
		to.paths = s.paths()
		to.root = s.tree.Path(s.root.ID)
		to.room = s.roomFor(id.Path(c.Path))
		return nil
	})
	if err != nil {
		return api.DriveEntry{}, err
	}
	room := to.Room()
	if room >= 0 && c.Size > room {
		return api.DriveEntry{}, ErrOverQuota
	}
	if err := to.begin(ctx); err != nil {
		return api.DriveEntry{}, err
	}
	body := &upload{data: data, guard: guard{shares: a.shares, share: to.share}, arriving: &a.memory.arriving}
	body.cleanUp = func() error { return to.save.CleanUp(ctx) }
	defer body.release()
	to.body = body
	saved, err := a.shares.opts.Writer.ChangeWith(ctx, a.share.Folder, to.inFolder(c), body, to)
	if err == nil {
		if saved.Revision != 0 && to.save.Revision() == 0 { // A repeat has overlapped the first request, and is not charged.
			to.save.Abandon(body.size, to.proposed)
			return saved, nil
		}
		saved.Revision = uint64(to.save.Revision())
		return saved, nil
	}
	if body.ended || body.size == c.Size { // An interrupted upload never reaches the store.
		to.save.Abandon(body.size, to.proposed)
	}
	switch {
	case body.refusal != nil:
		return api.DriveEntry{}, body.refusal
	case room >= 0 && body.size > room:
		return api.DriveEntry{}, ErrOverQuota
	}
	if moved := a.look(to.checkInPlace); moved != nil { // err may be about whatever has taken the root's path.
		return api.DriveEntry{}, moved
	}
	return api.DriveEntry{}, nameIgnored(fromRefusal(err), to.root)
}

// upload is the data of a save. It fails once the share may no longer write, or has no room for it.
type upload struct {
	data    io.Reader // may be nil
	guard   guard
	size    int64 // read so far
	ended   bool
	refusal error
	// arriving is shared by all uploads of the share. reserved is this one's part of it.
	arriving *atomic.Int64
	reserved int64
	// cleanUp is StoredSave.CleanUp.
	cleanUp func() error
}

// reserve counts bytes against the quota while they wait to be committed. Otherwise each of several
// uploads could put a whole quota on the disk.
func (u *upload) reserve(bytes int64) error {
	u.reserved += bytes
	arriving := u.arriving.Add(bytes)
	share := u.guard.share
	if share.Quota == 0 {
		return nil
	}
	unfinished := u.guard.shares.opts.Uploads.Unfinished(accountOf(share))
	if arriving+unfinished > share.Quota-share.Used {
		u.release() // The others may fit without this one.
		return ErrOverQuota
	}
	return nil
}

func (u *upload) release() {
	u.arriving.Add(-u.reserved)
	u.reserved = 0
	if complete, ok := u.data.(*resumable.Data); ok {
		complete.Release()
	}
}

// Spooled implements spool.Complete. A resumable upload has had its part of the quota since it was announced.
func (u *upload) Spooled() *io.SectionReader {
	complete, ok := u.data.(*resumable.Data)
	if !ok {
		return nil
	}
	content := complete.Spooled()
	u.size = content.Size()
	return content
}

func (u *upload) Read(p []byte) (int, error) {
	u.refusal = u.guard.check()
	if u.refusal == nil && !u.guard.share.Write {
		u.refusal = pathError(reason.DriveReadOnly, "")
	}
	if u.refusal != nil {
		return 0, u.refusal
	}
	if u.data == nil {
		return 0, io.EOF
	}
	// Uploads that began together could otherwise fail one after another, and each leave a whole quota behind.
	if err := u.cleanUp(); err != nil {
		u.refusal = fmt.Errorf("%w: %w", ErrUnavailable, err)
		return 0, u.refusal
	}
	n, err := u.data.Read(p)
	u.size += int64(n)
	if u.refusal = u.reserve(int64(n)); u.refusal != nil {
		return 0, u.refusal
	}
	u.ended = err == io.EOF
	return n, err
}

// committer is the drive.Committer for one change. The state machine has the last word. The checks here spare
// the member from receiving content in vain.
type committer struct {
	access   *Access
	share    meta.Share // as at the start
	paths    meta.GuestPaths
	key      command.Key // may be zero
	save     *transfer.StoredSave
	body     *upload
	proposed int // the number of changes
	// root is the path of the share's root at the start.
	root id.Path
	base *api.DriveEntry // may be nil
	// also has further changes for the drive's commit.
	also []entry.Change
	// room is the result of roomFor at the start.
	room int64
}

// begin waits until the share may start a save.
func (c *committer) begin(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, beginTimeout)
	defer cancel()
	if c.save, err = c.access.shares.opts.Receiver.Begin(ctx, c.share); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	c.save.Key = c.key
	return nil
}

// CommitID implements drive.Committer.
func (c *committer) CommitID() command.CommitID { return c.share.CommitID(c.key) }

// inFolder returns a change with the paths that the drive needs.
func (c *committer) inFolder(change api.DriveChange) api.DriveChange {
	change.Path = api.RawPath(c.root.Join(string(change.Path)))
	if change.From != "" {
		change.From = api.RawPath(c.root.Join(string(change.From)))
	}
	return change
}

// checkInPlace fails if the change's paths or its base have come to lead outside the root. Judging the planned
// changes is not enough, because a save of what a file has already plans none, and would so confirm a guess.
func (c *committer) checkInPlace(s *sight) error {
	if s.tree.Path(s.root.ID) != c.root {
		return errMoved
	}
	if c.base == nil {
		return nil
	}
	base, version, err := drive.ParseIDs(*c.base)
	if err != nil || base == entry.Root {
		return err
	}
	if !s.contains(base) || !s.hasStayed(base, version) {
		return errMoved
	}
	return nil
}

// Room implements drive.Committer.
func (c *committer) Room() int64 { return c.room }

// Withholds implements drive.Committer.
func (c *committer) Withholds(p id.Path, kind entry.Kind) bool { return c.paths.Withholds(p, kind) }

// roomFor returns the size in bytes of the largest file that the share may save at p, or -1 if there is no limit.
func (s *sight) roomFor(p id.Path) int64 {
	room, isLimited, err := s.view.Shares().RoomInFolder(s.share)
	s.tree.Fail(err)
	if !isLimited {
		room = math.MaxInt64
	} else if replaced, err := s.find(p); err == nil {
		room += min(replaced.Size, math.MaxInt64-room)
	}
	if s.share.Quota != 0 {
		return min(room, max(0, s.share.Quota-s.share.Used-meta.GuestChangeOverhead))
	}
	if !isLimited {
		return -1
	}
	return room
}

// Allow implements drive.Committer.
func (c *committer) Allow(v *meta.View, changes []entry.Change) error {
	return c.access.lookIn(v, func(s *sight) error {
		if err := c.checkInPlace(s); err != nil {
			return err
		}
		return s.checkPlan(slices.Concat(changes, c.also))
	})
}

// Commit implements drive.Committer.
func (c *committer) Commit(ctx context.Context, changes []entry.Change) (func(context.Context) error, error) {
	c.body.release() // The commit charges it, and it must not count twice.
	return c.propose(ctx, slices.Concat(changes, c.also))
}

func (c *committer) propose(ctx context.Context, changes []entry.Change) (func(context.Context) error, error) {
	c.proposed = len(changes)
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	wait, err := c.save.Propose(ctx, changes, chargeFor(changes))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
		defer cancel()
		return wait(ctx)
	}, nil
}

// chargeFor returns what changes cost of a quota. A file costs its whole size, unless its content only moves
// or stays, so the charge does not show what else the member stores.
func chargeFor(changes []entry.Change) int64 {
	leaving := make(map[entry.Content]int)
	for _, c := range changes {
		leaving[c.Old.Content]++
	}
	charge := int64(len(changes)) * meta.GuestChangeOverhead
	for _, c := range changes {
		leaving[c.New.Content]--
		if leaving[c.New.Content] < 0 {
			charge += c.New.Size
		}
	}
	return charge
}
