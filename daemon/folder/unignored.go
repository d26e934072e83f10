package folder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// reviewRestFactor is how many times longer than a review of the holds took the next one waits.
const reviewRestFactor = 20

// ErrUnignoredChanged means that the paths that wait for a decision are not the ones that the user has seen.
var ErrUnignoredChanged = errors.New("the list of files has changed, so nothing was done; look at it again")

// unignored holds back the files that were ignored until a change from elsewhere took their rule away.
//
// The puller calls hold just before it installs such a change, and whatever sets an ignore file aside to make room for
// the head's calls holdBeforeAside. A change that the user makes on this disk passes neither, so it holds nothing.
// The watcher treats a held path as ignored, and ignore.HeldFile keeps the holds across restarts.
//
// hold belongs to the job that is being installed. The rest belongs to the loop, while no job is.
type unignored struct {
	ws    *workspace.Workspace
	watch *watcher.Watcher
	// changed has a value if the watcher has seen something that calls for a review.
	changed chan struct{}

	// stored is the content of ignore.HeldFile.
	stored []byte
	// waiting has the held paths that need a decision, as of the last review.
	waiting []id.Path
	// isStale is true if the holds need a review, which waits until restUntil.
	isStale   bool
	restUntil time.Time
}

// load gives the stored holds to the watcher. Call it before the first scan.
func (u *unignored) load() error {
	f, err := u.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	held, err := watcher.ReadHeld(f)
	if err != nil {
		return err
	}
	u.stored = held.Encode()
	u.restUntil = time.Now()
	u.watch.Hold(held)
	return nil
}

// hold durably holds the ignored paths that c would otherwise cause to be sent.
func (u *unignored) hold(f vfs.FS, c watcher.Change) error {
	exposed, err := u.watch.Exposed(f, c)
	if err != nil || exposed.IsEmpty() {
		return err
	}
	u.watch.Hold(exposed)
	return u.store(f)
}

// holdBeforeAside durably holds the paths that are ignored only by the rule files among paths.
func (u *unignored) holdBeforeAside(paths []id.Path) error {
	c := watcher.Change{Rules: map[id.Path]*ignore.Rules{}}
	for _, p := range paths {
		if p.Base() == ignore.Name {
			c.Rules[p.Dir()] = nil
		}
	}
	if len(c.Rules) == 0 {
		return nil
	}
	if err := u.load(); err != nil { // A restore may have replaced ignore.HeldFile.
		return err
	}
	f, err := u.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	return u.hold(f, c)
}

func (u *unignored) store(f vfs.FS) error {
	data := u.watch.Held().Encode()
	if bytes.Equal(data, u.stored) {
		return nil
	}
	if err := workspace.ReplaceFile(f, ignore.HeldFile, string(data)); err != nil {
		return fmt.Errorf("write %s: %w", ignore.HeldFile, err)
	}
	u.stored = data
	return nil
}

// noteChange asks for a review, because the disk, the rules or the synced tree have changed.
func (u *unignored) noteChange() { u.isStale = u.isStale || u.watch.IsHolding() }

// hurry asks for a review without the usual rest, because the user is waiting for it.
func (u *unignored) hurry() {
	u.noteChange()
	u.restUntil = time.Now()
}

// deadline returns when review is due, or zero if it is not.
func (u *unignored) deadline() time.Time {
	if !u.isStale {
		return time.Time{}
	}
	return u.restUntil
}

// review brings waiting up to date.
func (u *unignored) review() error {
	start := time.Now()
	u.isStale = false
	if !u.watch.IsHolding() && len(u.stored) == 0 {
		u.waiting = nil
		return nil
	}
	f, err := u.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	u.waiting, err = u.watch.ReviewHeld(f, u.ws.HasOtherParty())
	if err != nil {
		return err
	}
	if err := u.store(f); err != nil { // The file still has the earlier holds, and the next review tries again.
		u.ws.Log.Warn("cannot update the list of files that are no longer ignored", "error", err)
	}
	u.restUntil = time.Now().Add(reviewRestFactor * time.Since(start))
	return nil
}

// send ends the holds of paths, which are among those that wait.
func (u *unignored) send(f vfs.FS, paths []id.Path) error {
	areLast := len(paths) == len(u.waiting)
	u.watch.Approve(paths, areLast)
	return u.store(f)
}

// keepPrivate adds a rule for each path to ignore.LocalFile.
func keepPrivate(f vfs.FS, paths []id.Path) error {
	text, err := readLocalRules(f)
	if err != nil {
		return fmt.Errorf("read %s: %w", ignore.LocalFile, err)
	}
	rules := []byte(text)
	if len(rules) > 0 && !bytes.HasSuffix(rules, []byte("\n")) {
		rules = append(rules, '\n')
	}
	for _, p := range paths {
		rules = fmt.Appendf(rules, "/%s\n", ignore.Literal(p))
	}
	if len(rules) > ignore.MaxBytes || ignore.Load(rules).Reason() != "" {
		return fmt.Errorf("%d paths do not fit in %s; add a rule to %s that matches them", len(paths), ignore.LocalFile, ignore.Name)
	}
	return workspace.ReplaceFile(f, ignore.LocalFile, string(rules))
}

// readLocalRules returns the text of ignore.LocalFile, which is empty if there is none.
func readLocalRules(f vfs.FS) (string, error) {
	file, err := f.Open(ignore.LocalFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err != nil {
		return "", err
	}
	return ignore.Decode(data)
}

// Decision says what becomes of files that are no longer ignored.
type Decision uint8

// Decisions.
const (
	Undecided Decision = iota
	Send
	// KeepPrivate adds local ignore rules, which apply once the engine has been replaced.
	KeepPrivate
)

// UnignoredVersion identifies a result of Engine.Unignored.
func UnignoredVersion(paths []id.Path) string {
	return id.Sum(fmt.Appendf(nil, "%q", paths)).String()
}

// Unignored returns the paths within dir that are held because a change from elsewhere has taken their ignore rule
// away, and applies a decision to them. It never affects held deletions. If version is not empty, it fails with
// ErrUnignoredChanged unless that is the UnignoredVersion of the paths.
func (e *Engine) Unignored(ctx context.Context, dir id.Path, decision Decision, version string) (paths []id.Path, err error) {
	if err := e.board.running(ctx); err != nil {
		return nil, err
	}
	err = e.inbox.do(ctx, func(l *loop) error {
		if err := l.unignored.review(); err != nil {
			return err
		}
		paths = slices.DeleteFunc(slices.Clone(l.unignored.waiting), func(p id.Path) bool { return !p.Within(dir) })
		if version != "" && version != UnignoredVersion(paths) {
			return ErrUnignoredChanged
		}
		if decision == Undecided || len(paths) == 0 {
			return nil
		}
		return l.decideUnignored(paths, decision)
	})
	return paths, err
}

func (l *loop) decideUnignored(paths []id.Path, decision Decision) error {
	f, err := l.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	if decision == KeepPrivate {
		return keepPrivate(f, paths)
	}
	l.ws.Log.Info("files that are no longer ignored were approved", "paths", len(paths))
	l.ingester.Retry() // An edit of a synced file may have been parked as private.
	if err := l.unignored.send(f, paths); err != nil {
		return err
	}
	return l.unignored.review()
}
