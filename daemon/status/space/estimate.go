package space

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/manager/movein"
	"github.com/lockstep-sync/lockstep/daemon/storage/keeper"
	"github.com/lockstep-sync/lockstep/internal/bytesize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// Estimator says what a folder will need before it is added. Set all fields before using it. It is then safe for
// concurrent use.
type Estimator struct {
	Home    home.Dir
	Machine *meta.StateMachine
	Members *cluster.Members
	Quorum  *cluster.Quorum
	Folders *manager.Registry
	Chunks  *chunks.Store
	// CheckRoot refuses a directory that cannot be added, without walking it.
	CheckRoot func(root string) error
}

// Estimate handles api.OpFolderEstimate.
func (e *Estimator) Estimate(ctx context.Context, r api.FolderAddRequest) (out api.FolderEstimate, err error) {
	only, err := ignore.ParseOnly(r.Only)
	if err != nil {
		return out, api.Usagef("estimate space: %w", err)
	}
	dir, root, exists, err := openNearest(string(r.Path))
	if err != nil {
		return out, api.Failf("estimate space: %w", err).
			WithHint("create the directory first").
			WithActions(action.TerminalAdvice("or use `lockstep up PATH`, which creates it; --name selects the folder to sync"))
	}
	defer dir.Close()
	free, total, err := dir.Space()
	if err != nil {
		return out, fmt.Errorf("measure the disk of %s: %w", r.Path, err)
	}
	if total == 0 {
		return out, fmt.Errorf("the disk of %s does not report its size", r.Path)
	}
	// Refuse before the scan, which can take minutes.
	manager.CatchUp(ctx, e.Members, e.Quorum)
	name := e.Folders.NameFor(r.Name, root)
	if f, err := e.Folders.ByName(name); err == nil && e.Folders.Engine(f.ID) != nil {
		return out, api.Failf("%q is already on this machine", name).
			WithActions(action.TerminalAdvice("see `lockstep folder ls`; choose another name with --name"))
	}
	files := survey{dir: dir, only: only}
	if exists {
		if err := e.CheckRoot(root); err != nil {
			return out, fmt.Errorf("estimate space: %w", err)
		}
		if err := files.scan(ctx); err != nil {
			return out, err
		}
	}
	p := plan{adviser: adviser{self: e.Members.Self(), name: e.Members.Name}, partial: only != nil}
	if p.replication, err = e.readFolder(ctx, name, &files); err != nil {
		return out, err
	}
	p.current = files.current()
	p.older = files.older
	p.download = files.download
	switch r.Mode {
	case "send":
		p.download = 0
		// A send-only folder downloads no files, so the history of the files that it lacks cannot be a reflink.
		p.current.small = min(p.current.all, p.current.small+files.download)
	case "receive":
		p.current = files.backup
	}
	p.added = p.current.all - files.backup.all
	if p.room, err = e.Chunks.Prospect(free, total, p.download); err != nil {
		return out, err
	}
	p.reflinks = e.canReflink(&files, p.room.SameDisk)
	out = p.estimate()
	out.Warnings = warningsAbout(ctx, string(r.Path))
	return out, nil
}

// warningsAbout returns nil if the directory cannot be examined. Adding it then fails, and says why.
func warningsAbout(ctx context.Context, path string) []api.Warning {
	root, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil
	}
	found, err := movein.Examine(ctx, root)
	if err != nil {
		return nil
	}
	return found.Warnings
}

// openNearest opens the directory at path, or its parent if it does not exist. If it does, root is its real path.
func openNearest(path string) (dir vfs.FS, root string, exists bool, err error) {
	resolved, err := filepath.EvalSymlinks(path)
	root = resolved
	exists = !errors.Is(err, fs.ErrNotExist)
	if !exists {
		root = path
		resolved, err = filepath.EvalSymlinks(filepath.Dir(path))
	}
	if err != nil {
		return nil, "", false, err
	}
	dir, err = vfs.OpenReal(resolved)
	return dir, root, exists, err
}

// readFolder looks up the named folder in the cluster, and adds its files and versions to the survey. It returns the
// folder's offers to store history. For a folder that does not exist yet, it returns the offers to be expected.
func (e *Estimator) readFolder(ctx context.Context, name string, files *survey) (meta.Replication, error) {
	v := e.Machine.View()
	defer v.Close()
	f, exists, err := v.FolderByName(name)
	if err != nil {
		return meta.Replication{}, err
	}
	if !exists {
		return e.newFolder(), nil
	}
	r, err := v.Keepers(f.ID).Replication()
	if err != nil {
		return r, err
	}
	return r, files.compare(ctx, v.In(f.ID), r.Head)
}

// newFolder predicts which machines will offer to store the history of a new folder. It assumes that every server does,
// and has room.
func (e *Estimator) newFolder() meta.Replication {
	r := meta.Replication{Copies: meta.DefaultCopies, Auto: true}
	for _, m := range e.Members.Records() {
		if m.Server {
			r.Servers = append(r.Servers, m.ID)
			offer := command.Keeper{ID: m.ID, Writer: m.ID, Offer: command.OfferAuto, Disk: command.Disk{Fits: true}}
			r = with(r, offer)
		}
	}
	return r
}

// canReflink reports whether files in the surveyed directory can be cloned into the history store, so that their
// history takes no extra space. It finds out by cloning one. An estimate must not create files in the user's directory,
// so if the directory is empty and on the home's disk, it tries a file of the home instead.
func (e *Estimator) canReflink(files *survey, onHomeDisk bool) bool {
	if files.sample != "" {
		return e.canClone(files.dir, files.sample)
	}
	if !onHomeDisk {
		return false
	}
	dir, err := vfs.OpenReal(string(e.Home))
	if err != nil {
		return false
	}
	defer dir.Close()
	return e.canClone(dir, id.Path(filepath.Base(e.Home.ConfigFile())))
}

func (e *Estimator) canClone(dir vfs.FS, path id.Path) bool {
	file, err := dir.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	return e.Chunks.Clones().Probe(file) == nil
}

// A plan is all that an estimate depends on. Sizes are in bytes.
type plan struct {
	adviser
	current         sizes
	older, download int64
	added           int64 // the part of current that is new to the folder
	room            chunks.Prospect

	reflinks, partial bool
}

func (p plan) estimate() api.FolderEstimate {
	history := p.current.all + p.older
	if p.reflinks && !p.partial {
		history = p.current.small + p.older
	}
	historyRoom := p.room.Import
	out := api.FolderEstimate{Download: p.download, Room: p.room.Files, FilesFit: p.download <= p.room.Files}
	others := p.otherKeepers(history <= historyRoom)
	alreadyStored := p.replication.Head > 0 && p.replication.Keeper(p.self).Complete() == p.replication.Head
	switch {
	case alreadyStored:
		out.History = min(history, p.added)
	case others == nil:
		out.History = history
	}
	// storedAtFirst is true if the history of files that are already here fits, but only by using the reserve that
	// keeps the disk from counting as low. The first copy is then stored, but later versions are not.
	storedAtFirst := out.Download == 0 && out.History <= historyRoom
	historyRoom = min(historyRoom, p.room.Spare)
	out.HistoryFits = out.History <= historyRoom

	say := func(r *reason.Reason) { out.Reasons = append(out.Reasons, r) }
	needs := func(format string, bytes, room int64) {
		say(reason.Saying(fmt.Sprintf("this machine needs "+format+", and has room for %s", bytesize.Format(bytes), bytesize.Format(room))))
	}
	const forFiles = "about %s for the files"
	switch {
	case !out.FilesFit:
		say(reason.Sayingf("the files do not fit: they need about %s, and this disk has room for %s",
			bytesize.Format(out.Download), bytesize.Format(out.Room)).
			WithHint("free some space, choose another disk, or sync only some paths").
			WithActions(action.TerminalAdvice("select them with --only")))
	case out.HistoryFits && p.current.all+p.older < minBytes:
		return out
	case out.Download == 0 && out.History == 0:
		say(reason.Saying("this machine needs almost no more space for the folder's current files"))
	case out.History == 0:
		needs(forFiles, out.Download, out.Room)
	case !out.HistoryFits && storedAtFirst:
		say(reason.Sayingf("the files' history needs up to %s more, but beyond %s this machine stops storing the history of "+
			"other machines' changes, and refuses uploads",
			bytesize.Format(out.History), bytesize.Format(historyRoom)).
			WithHint("free some space").
			WithActions(reason.LowerReserve))
	case !out.HistoryFits:
		if out.Download > 0 {
			needs(forFiles, out.Download, out.Room)
		}
		say(reason.Sayingf("the files will sync, but their history needs up to %s more, which this machine cannot spare; a file "+
			"that you overwrite can then be restored only if another machine or a backup has stored it",
			bytesize.Format(out.History)).
			WithHint("the folder's status will say whether one has"))
	case out.Download == 0:
		needs("up to %s more to store the files' history", out.History, historyRoom)
	default:
		needs("up to %s for the files and their history", out.Download+out.History, out.Download+historyRoom)
	}
	if others != nil && out.FilesFit && p.added >= minBytes {
		say(reason.Saying(fmt.Sprintf("their history is expected to be stored on %s; this machine may also use up to %s for it, "+
			"if it can spare that, usually for no more than a week", render.Nodes(others), bytesize.Format(p.added))))
	}
	out.Summary = render.Text(out.Reasons...)
	return out
}

// otherKeepers names the machines and backups that are expected to store the history. It returns nil if this machine
// will have to store it. fits says whether this machine has room for the history.
func (p plan) otherKeepers(fits bool) []string {
	if p.partial {
		// A machine that syncs only a part of a folder does not offer to store its history.
		return p.successors(p.replication)
	}
	own := p.replication.Keeper(p.self)
	own.ID = p.self
	own.Writer = p.self
	own.Offer = command.OfferAuto
	own.Disk = keeper.PredictDisk(p.room.HistoryDisk, p.current.all, p.reflinks)
	own.Fits = fits
	return p.successors(with(p.replication, own))
}
