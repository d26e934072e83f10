// Package filemanager does the work for the extensions of file managers in packaging/desktop. It runs in
// processes of its own, so that a file manager never waits for the daemon.
package filemanager

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

// States without an emblem.
const (
	stateNone    api.FileState = "none"    // ignored, or outside the folders
	stateUnknown api.FileState = "unknown" // in a folder, but the daemon does not answer or was not asked
)

const (
	// Patience is how long the daemon may take before it counts as frozen.
	Patience = 15 * time.Second
	// reconnectPause is the time between attempts to reach a stopped daemon.
	reconnectPause = 2 * time.Second
	// minPause lets changes and requests gather between updates.
	minPause = 200 * time.Millisecond
	// restFactor is how much longer than an update the following pause is. It keeps a huge directory from
	// occupying the daemon.
	restFactor = 3

	// A file manager may never release the directories that the user has left. So only the minLive latest ones
	// keep their emblems, and earlier ones up to liveBudget files. A directory counts as directoryCost files more.
	minLive       = 3
	liveBudget    = 5000
	directoryCost = 100
)

// Emblems reports the states of the files that a file manager shows, until in ends.
//
// It reads the lines "show URI", when a file appears or changes, "hide URI", and "enter URI", when the user turns to
// a directory. It writes "STATE URI" whenever the state of a shown file changes. That is
// an api.FileState, "unknown" or "none".
func Emblems(ctx context.Context, svc api.Service, in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	requests := make(chan request)
	go func() {
		defer cancel()
		readRequests(ctx, in, requests)
	}()
	statuses := make(chan *api.Status)
	go followStatus(ctx, svc, statuses)

	v := &view{svc: svc, out: bufio.NewWriter(out), dirs: map[string]*directory{}}
	var due <-chan time.Time
	var rested time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-requests:
			v.apply(r)
		case st := <-statuses:
			v.setStatus(st)
			if st == nil { // Withdrawing the emblems costs the daemon nothing.
				due = time.After(0)
			}
		case <-due:
			started := time.Now()
			if err := v.update(ctx); err != nil {
				return fmt.Errorf("write to the file manager: %w", err)
			}
			rest := min(restFactor*time.Since(started), Patience)
			rested = time.Now().Add(rest)
			due = nil
			continue
		}
		if due == nil {
			due = time.After(max(minPause, time.Until(rested)))
		}
	}
}

// request is one line from the file manager.
type request struct {
	verb      string
	uri       string
	dir, name string
	realDir   string // dir without symlinks
}

func readRequests(ctx context.Context, in io.Reader, requests chan<- request) {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		verb, uri, _ := strings.Cut(lines.Text(), " ")
		path, err := LocalPath(uri)
		if err != nil {
			continue
		}
		r := request{verb: verb, uri: uri, dir: filepath.Dir(path), name: filepath.Base(path)}
		if verb == "show" {
			// This can hang on a network drive. Here, that does not keep other emblems from being withdrawn.
			r.realDir, _ = filepath.EvalSymlinks(r.dir) // A directory that is gone is in no folder.
		}
		select {
		case requests <- r:
		case <-ctx.Done():
			return
		}
	}
}

// LocalPath returns the path that a file manager means by a file URI or an absolute path.
func LocalPath(location string) (string, error) {
	if filepath.IsAbs(location) {
		return location, nil
	}
	escaped, isLocal := strings.CutPrefix(location, "file:///")
	if !isLocal {
		return "", fmt.Errorf("%q is not a file on this machine", location)
	}
	return url.PathUnescape("/" + escaped)
}

// followStatus sends the status when it may have changed, and nil when the daemon does not answer.
func followStatus(ctx context.Context, svc api.Service, statuses chan<- *api.Status) {
	var after uint64
	for {
		st, err := api.OpStatus.Call(ctx, svc, api.StatusRequest{After: after, Background: true})
		after = st.Change
		latest := &st
		pause := minPause
		if err != nil {
			latest = nil
			pause = reconnectPause
		}
		select {
		case statuses <- latest:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// view is what the file manager shows, and what it has been told.
type view struct {
	svc       api.Service
	out       *bufio.Writer
	dirs      map[string]*directory
	status    api.Status // the last one received
	reachable bool
	uses      int // counts the requests
}

type directory struct {
	realPath string
	lastUse  int              // a value of view.uses
	dormant  bool             // beyond liveBudget
	files    map[string]*file // by URI
	// stale is true if the states need an update. unsettled is true if they can change although the
	// status does not, as when a program closes a file without having written to it.
	stale, unsettled bool
}

type file struct {
	name  string
	state api.FileState
}

func (v *view) apply(r request) {
	v.uses++
	if r.verb == "enter" {
		if d := v.dirs[filepath.Join(r.dir, r.name)]; d != nil {
			d.lastUse = v.uses
		}
		return
	}
	d := v.dirs[r.dir]
	if d == nil {
		d = &directory{files: map[string]*file{}}
		v.dirs[r.dir] = d
	}
	if r.verb == "hide" {
		delete(d.files, r.uri)
		if len(d.files) == 0 {
			delete(v.dirs, r.dir)
		}
		return
	}
	d.realPath = r.realDir
	d.lastUse = v.uses
	d.stale = true
	if d.files[r.uri] == nil {
		d.files[r.uri] = &file{name: r.name} // Without a state, it is sure to get an answer.
	}
}

func (v *view) setStatus(st *api.Status) {
	wasReachable := v.reachable
	v.reachable = st != nil
	changed := v.reachable != wasReachable
	if st != nil {
		changed = changed || st.Change != v.status.Change || st.Node.PID != v.status.Node.PID
		v.status = *st
	}
	for _, d := range v.dirs {
		retry := d.unsettled && v.reachable
		d.stale = d.stale || changed || retry
	}
}

// update reports the changes in the stale directories.
func (v *view) update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	latestFirst := func(a, b *directory) int { return b.lastUse - a.lastUse }
	cost := 0
	for i, d := range slices.SortedFunc(maps.Values(v.dirs), latestFirst) {
		cost += directoryCost + len(d.files)
		dormant := i >= minLive && cost > liveBudget
		if !d.stale && dormant == d.dormant {
			continue
		}
		d.dormant = dormant
		d.stale = false
		d.unsettled = false
		states, others := v.statesIn(ctx, d)
		for uri, f := range d.files {
			state, isListed := states[f.name]
			if !isListed {
				state = others
			}
			d.unsettled = d.unsettled || state == api.FileSyncing || state == stateUnknown
			if state != f.state {
				f.state = state
				fmt.Fprintln(v.out, state, uri)
			}
		}
	}
	return v.out.Flush()
}

// statesIn returns the states of some names in d, and the state of all others.
func (v *view) statesIn(ctx context.Context, d *directory) (map[string]api.FileState, api.FileState) {
	roots := map[string]api.FileState{}
	for _, f := range v.status.Folders {
		if f.Path == "" {
			continue
		}
		if rel, err := filepath.Rel(f.Path, d.realPath); err == nil && filepath.IsLocal(rel) {
			return v.statesInFolder(ctx, f, d)
		}
		if filepath.Dir(f.Path) != d.realPath {
			continue
		}
		state := stateUnknown
		if v.reachable {
			state = summary.RootState(f, v.status.Cluster)
		}
		roots[filepath.Base(f.Path)] = state
	}
	return roots, stateNone
}

func (v *view) statesInFolder(
	ctx context.Context, f api.FolderStatus, d *directory,
) (map[string]api.FileState, api.FileState) {
	if !v.reachable || d.dormant {
		return nil, stateUnknown
	}
	if f.State == api.StatePaused || f.State == api.StateHalted { // Nothing looks at its files.
		return nil, summary.BestState(f, v.status.Cluster)
	}
	res, err := api.OpStates.Call(ctx, v.svc, api.WhyRequest{Target: api.Target{Local: api.RawPath(d.realPath)}})
	if err != nil {
		return nil, stateUnknown
	}
	states := map[string]api.FileState{}
	for state, names := range res.Names {
		for _, name := range names {
			states[string(name)] = state
		}
	}
	return states, stateNone
}
