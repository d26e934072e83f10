package materialize

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Version identifies a version of an entry. A file is only updated in place if it keeps its ID.
type Version struct {
	ID      entry.ID
	Version entry.VersionID
}

// An Item describes the desired and the expected state of one path.
type Item struct {
	Path id.Path
	// Want is the desired entry. The zero Entry deletes the path. A directory is only deleted
	// if it is empty, so every tracked path below it needs its own item in the same call to
	// Stage, which adapts the mode to the local group and setgid bit.
	Want entry.Entry
	// Version identifies Want.
	Version Version
	// Expect is the stat that the path must have now, including the ctime. The zero Stat means
	// that the path must not exist.
	Expect vfs.Stat
	// Was and WasVersion are the entry and version that the caller has recorded for Expect.
	// They are used to detect and reingest changes to the displaced file.
	Was        entry.Entry
	WasVersion Version
	// Replace installs a new inode even if only attributes change.
	Replace bool
	// CopyOf, if set, names a file whose local metadata a new file gets, provided that it exists.
	CopyOf id.Path
	// LocalMode gives a new entry only those bits of Want.Mode that it would get from being created at Path. A file
	// that takes over the local metadata of another takes its mode too.
	LocalMode bool
	// Adjust, if set, applies further attributes to the inode, before its mode is set.
	Adjust func(vfs.Inode)
	// InUse, if set, is called just before the file is created or displaced. If it returns true, the item is Busy.
	InUse func(vfs.FS, id.Path) bool
	// Tag is arbitrary caller data.
	Tag any
}

// FillRequest asks for the content of one file.
type FillRequest struct {
	Path   id.Path // final path, for logging and for choosing a source
	Entry  entry.Entry
	Handle vfs.Handle // destination; empty unless Resume is set
	// Resume is set if Handle already contains untrusted data from an interrupted attempt or an
	// older version. Chunks in it that pass verification need not be pulled.
	Resume bool
	// Original, if not nil, reads the data that Handle starts with, and may be faster than Handle.
	Original io.ReaderAt
	// Stage is the location of the file until Commit, so that it can be served to peers.
	Stage id.Path
	Tag   any // copied from Item.Tag
}

// ErrMissing is wrapped by the errors of Content.Fill if no online member has the content.
var ErrMissing = errors.New("no online member has the content")

// Content supplies file content.
//
// Fill writes the complete, verified content of each request to its handle and returns one
// error per request, in order. It may leave holes for runs of zeros. It must not close or
// retain the handles, and it must be safe for concurrent use. A call covers up to a few dozen
// files, so that small files can be pulled together.
type Content interface {
	Fill(ctx context.Context, reqs []FillRequest) []error
}

// DisplacedFile describes a replaced or deleted file or symlink in .lockstep/kept.
type DisplacedFile struct {
	File id.Path // current location
	Path id.Path // original location
	// Was and WasVersion are the entry and version that the caller had recorded for it.
	Was        entry.Entry
	WasVersion Version
	// Stat is the stat of File.
	Stat vfs.Stat
	// Target is the link target if File is a symlink.
	Target string
}

// A DisplacedHandler receives displaced files before Sweep deletes them. The handle h is
// read-only, is nil for a symlink, and is closed by Sweep. If a method returns an error, the
// file is retried later.
type DisplacedHandler interface {
	// Rescue is called for a file whose content still matches Was. Before returning nil, it
	// must durably store every chunk whose only copy is in this file. Calls may be concurrent.
	//
	// Rescue is also called for a file that is open for writing and may have changed. It
	// returns ErrChanged if it stored all chunks except those already overwritten.
	Rescue(ctx context.Context, k DisplacedFile, h vfs.Handle) error
	// Reingest is called for a file whose content differs from Was and so is not in the
	// history. Before returning nil, it must durably record the content as a local change to
	// Path based on WasVersion. It may be called again with the same or newer content.
	Reingest(ctx context.Context, k DisplacedFile, h vfs.Handle) error
}

// Options configures an Executor. FS, Content and Displaced are required.
type Options struct {
	// FS opens the folder root. Each operation opens and closes its own filesystem, so an idle
	// folder does not prevent unmounting.
	FS        func() (vfs.FS, error)
	Content   Content
	Displaced DisplacedHandler
	// OnRecovered, if set, is called by Recover with all displaced files, after interrupted
	// batches are resolved and before staged files are removed. It lets the caller record
	// results that the crash left unrecorded.
	OnRecovered func([]DisplacedFile) error
	Log         *slog.Logger     // defaults to discarding
	Now         func() time.Time // defaults to time.Now
	// Reserve is the free space that staging leaves.
	Reserve vfs.Reserve
	// Workers limits the concurrent Fill calls of one Stage. The default is 3.
	Workers int
}

// An Executor applies changes to one folder on disk. Stage, Commit and Sweep may run
// concurrently, but only one Commit or Move may run at a time. Recover must run first and alone.
type Executor struct {
	opts Options
	log  *slog.Logger
	now  func() time.Time

	reingestMu sync.Mutex // serializes calls to Reingest

	mu        sync.Mutex
	displaced map[id.Path]*displacedEntry // keyed by File; guarded by mu
	// partial holds the staged big files that are known to be incomplete and so are not worth
	// hashing. inUse holds those that a Staged owns. Both are guarded by mu.
	partial, inUse map[id.Path]bool
	// leftovers indexes reusable small files by content. It is nil until indexLeftovers has
	// run, and is guarded by mu.
	leftovers   map[id.Digest]leftover
	noLeftovers bool // DropLeftovers has nothing to do; guarded by mu
}

// New returns an Executor. The caller must call Recover before any other method.
func New(o Options) *Executor {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Workers == 0 {
		o.Workers = 3
	}
	return &Executor{
		opts: o, log: o.Log.With("component", "materialize"), now: o.Now,
		displaced: map[id.Path]*displacedEntry{}, partial: map[id.Path]bool{}, inUse: map[id.Path]bool{},
	}
}
