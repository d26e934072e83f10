package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// TestNextcloudRandom has two of Nextcloud's clients, a laptop and a browser change one folder. Races, in which a
// process is killed, alternate with accidents. After each:
//   - all disks have the same files;
//   - a content that nobody has overwritten or deleted is on a disk, or in the cases that check describes, in history;
//   - a content that has reached the server is on a disk or in history.
//
// A case has three of the accidents, or all with LOCKSTEP_LONG. LOCKSTEP_SEED reproduces the random choices, but not
// their timing.
func TestNextcloudRandom(t *testing.T) {
	t.Parallel()
	first := envInt(t, "LOCKSTEP_SEED", int(time.Now().UnixNano()%1_000_000))
	for i := range envInt(t, "LOCKSTEP_CASES", scaleLong(1, 4)) {
		seed := first + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Logf("reproduce with LOCKSTEP_SEED=%d", seed)
			s := newAppStorm(t, uint64(seed))
			for _, i := range s.rnd.Perm(len(appAccidents))[:scaleLong(3, len(appAccidents))] {
				t.Log("race")
				s.race()
				s.check(false)
				t.Log(appAccidents[i].name)
				appAccidents[i].happen(s.appHome, s.takeTurns)
				s.desktops[0].awaitService()
				s.settle()
				s.check(true)
			}
		})
	}
}

// appStorm makes random changes, and remembers what was saved.
type appStorm struct {
	*appHome
	rnd *rand.Rand
	// token is that of sam's browser.
	token string
	// saves has each content that must not be lost. All contents differ.
	saves map[string]*stormSave
	// hasDeletedDirectory is true if someone has deleted a directory since the last check.
	hasDeletedDirectory bool
	// revisions has what each revision saved, by the revision's hash.
	revisions map[string][]api.PathChange

	mu sync.Mutex
	// wentWithDirectory has the content of each conflict copy that a sync has deleted since the last check. The value is
	// true if the same sync deleted the directory that held the copy. It is guarded by mu.
	wentWithDirectory map[string]bool
}

type stormSave struct {
	by string
	// isReplaced is true once someone who could see the content has overwritten or deleted it.
	isReplaced bool
	// hasArrived is true if the content is known to have reached the server.
	hasArrived bool
	// isForgotten is true if the server may have lost the content after that, so that only a disk has it.
	isForgotten bool
	// isConflictCopy is true once a client has put the content into a conflict copy of its own.
	isConflictCopy bool
	// isChecked is true once it has passed a check. It is then older than any later snapshot or backup.
	isChecked bool
}

const stormBrowser = "browser"

func newAppStorm(t *testing.T, seed uint64) *appStorm {
	s := &appStorm{
		appHome: newFurnishedAppHome(t, time.Hour), rnd: rand.New(rand.NewPCG(seed, 0)),
		saves: map[string]*stormSave{}, revisions: map[string][]api.PathChange{}, wentWithDirectory: map[string]bool{},
	}
	pairing := decode[api.Pairing](t, s.run(s.server, "device add browser --person sam --json"))
	s.token = linkOwner{t, s.ctx, s.server}.signUp("http://"+s.address, "pair", map[string]string{"code": pairing.Code}).Token
	for _, content := range s.converge() {
		s.saves[content] = &stormSave{hasArrived: true, isChecked: true}
	}
	s.onLoss = s.forgetWhatOnlyTheServerHad
	s.onSync = s.watchConflictCopies
	return s
}

func pickOne[T any](rnd *rand.Rand, choices []T) T { return choices[rnd.IntN(len(choices))] }

// race lets both clients sync while the others change files, and kills one of the processes.
func (s *appStorm) race() {
	for range 3 {
		for range 4 {
			s.changeOnDesktop()
		}
		ctx, killClient := context.WithCancel(s.ctx)
		var syncs sync.WaitGroup
		syncs.Go(func() { _ = s.desktops[0].trySync(ctx) }) // Failures are expected.
		syncs.Go(func() { _ = s.desktops[1].trySync(s.ctx) })
		for range 3 {
			time.Sleep(time.Duration(s.rnd.IntN(150)) * time.Millisecond)
			pickOne(s.rnd, []func(){s.changeOnLaptop, s.changeInBrowser})()
		}
		switch s.rnd.IntN(5) {
		case 0:
			s.crash(s.server)
		case 1:
			s.crash(s.laptop)
		case 2:
			killClient()
		}
		syncs.Wait()
		s.noteConflictCopies()
		killClient()
	}
}

func (s *appStorm) crash(n *harness.Node) {
	s.t.Log("kill", n.Name)
	must(s.t, n.Kill())
	must(s.t, n.Start(s.ctx))
}

// takeTurns makes changes and syncs, one at a time. Edits still conflict, because the clients sync only now and then.
func (s *appStorm) takeTurns() {
	s.settle()
	for range 12 {
		switch s.rnd.IntN(8) {
		case 0:
			s.settle()
			s.changeOnLaptop()
			s.settle()
		case 1, 2:
			s.changeInBrowser()
		case 3:
			s.sync(pickOne(s.rnd, s.desktops))
		default:
			s.changeOnDesktop()
		}
	}
	for _, d := range s.desktops {
		s.sync(d)
	}
}

func (s *appStorm) sync(d *appDesktop) {
	s.t.Log("sync", d.name)
	d.syncDespiteErrors()
	s.noteConflictCopies()
}

func (s *appStorm) noteConflictCopies() {
	for _, d := range s.desktops {
		files := d.files()
		synced := files.synced()
		for _, content := range files {
			if save := s.saves[content]; save != nil && !synced.has(content) {
				save.isConflictCopy = true
			}
		}
	}
}

// watchConflictCopies fills wentWithDirectory for one sync. It keeps the directories open, because a path would not tell
// one that was deleted from one that was moved, or from one that was made again.
func (s *appStorm) watchConflictCopies(d *appDesktop) (done func()) {
	files := d.files()
	synced := files.synced()
	holders := map[string]*os.File{} // by content
	for name, content := range files {
		if synced.has(content) || holders[content] != nil {
			continue
		}
		dir, err := os.Open(d.path(path.Dir(name)))
		must(s.t, err)
		holders[content] = dir
	}
	return func() {
		remaining := d.files()
		s.mu.Lock()
		defer s.mu.Unlock()
		for content, dir := range holders {
			var stat syscall.Stat_t
			must(s.t, syscall.Fstat(int(dir.Fd()), &stat))
			must(s.t, dir.Close())
			if !remaining.has(content) {
				isDirectoryGone := stat.Nlink == 0
				s.t.Logf("%s drops its conflict copy of %.20q; the directory is gone: %t", d.name, content, isDirectoryGone)
				s.wentWithDirectory[content] = isDirectoryGone
			}
		}
	}
}

// settle waits until the laptop has exchanged its changes with the server, if the accident allows that.
func (s *appStorm) settle() {
	isServing := s.desktops[1].status("") == http.StatusOK
	if isServing && s.laptop.Running() {
		s.run(s.laptop, "wait --all --linearizable")
	}
}

// newContent returns a content that is sometimes too long to be stored in the metadata.
func (s *appStorm) newContent(by string) string {
	return s.uniqueName(by+" ") + strings.Repeat(".", pickOne(s.rnd, []int{0, 0, 20_000}))
}

// newPath chooses from few names, so that people often create the same file.
func (s *appStorm) newPath() string {
	dir := pickOne(s.rnd, []string{"", "2026", "2026/rome", "a+b #1", "a+b #1/Zoë"})
	return path.Join(dir, pickOne(s.rnd, []string{"one.txt", "two 50%.txt", "three"}))
}

// noteReplaced records that someone has overwritten or deleted a content.
func (s *appStorm) noteReplaced(content, by string) {
	if save := s.saves[content]; save != nil {
		save.isReplaced = true
		if save.by != by && !save.isForgotten {
			save.hasArrived = true
		}
	}
}

func (s *appStorm) changeOnDesktop() {
	d := pickOne(s.rnd, s.desktops)
	s.changeIn(d.mount(), d.name)
}

func (s *appStorm) changeOnLaptop() { s.changeIn(s.laptop.Tree, "laptop") }

// changeIn makes one change in a directory.
func (s *appStorm) changeIn(root, by string) {
	files := readTexts(s.t, root)
	target := s.newPath()
	action := s.rnd.IntN(10)
	if paths := files.synced().paths(); len(paths) > 0 && action >= 3 {
		target = pickOne(s.rnd, paths)
	}
	if action < 6 {
		content := s.newContent(by)
		s.t.Logf("%s saves %.20q as %q", by, content, target)
		s.noteReplaced(files[target], by)
		s.write(root, target, content)
		s.saves[content] = &stormSave{by: by}
		return
	}
	if s.rnd.IntN(3) == 0 && path.Dir(target) != "." {
		target = path.Dir(target)
	}
	if action == 9 {
		s.t.Logf("%s deletes %q", by, target)
		for name, content := range files {
			if strings.HasPrefix(name+"/", target+"/") {
				s.noteReplaced(content, by)
			}
		}
		if _, isFile := files[target]; !isFile {
			s.hasDeletedDirectory = true
		}
		must(s.t, os.RemoveAll(filepath.Join(root, target)))
		return
	}
	to := s.destination(files, target)
	s.t.Logf("%s moves %q to %q", by, target, to)
	if err := os.Rename(filepath.Join(root, target), filepath.Join(root, to)); !errors.Is(err, fs.ErrNotExist) {
		must(s.t, err) // Otherwise the daemon has just moved something.
	}
}

// destination returns an unused path for moving from, in a directory that exists.
func (s *appStorm) destination(files fileTexts, from string) string {
	dirs := []string{"."}
	for _, name := range files.paths() {
		if !strings.HasPrefix(name, from+"/") {
			dirs = append(dirs, path.Dir(name))
		}
	}
	return path.Join(pickOne(s.rnd, dirs), s.uniqueName("moved"))
}

// changeInBrowser makes one change through the files API. The server may refuse it, or be off.
func (s *appStorm) changeInBrowser() {
	files := readTexts(s.t, s.server.Tree) // This only suggests names.
	target := s.newPath()
	action := s.rnd.IntN(6)
	if len(files) > 0 && action > 0 {
		target = pickOne(s.rnd, files.paths())
	}
	var opened struct{ URL, Version string }
	var seen []byte
	link, exists := s.call("link", map[string]any{"target": api.Target{Folder: folderName, Rel: api.RawPath(target)}})
	if exists {
		must(s.t, json.Unmarshal(link, &opened))
		if seen, exists = s.request(http.MethodGet, "/"+opened.URL, nil); !exists {
			return
		}
	}

	change := map[string]any{"folder": folderName, "action": "save", "path": target}
	content := s.newContent(stormBrowser)
	switch {
	case action < 4 || !exists:
		change["base"] = opened.Version
		change["text"] = content
	case action == 4:
		change["action"] = "remove"
	default:
		change["action"] = "rename"
		change["from"] = target
		change["path"] = s.destination(files, target)
	}
	if _, ok := s.call("change", change); !ok {
		return
	}
	s.t.Logf("the browser does %s with %q, which had %.20q: %q, %.20q", change["action"], target, seen, change["path"], content)
	if change["action"] != "rename" {
		s.noteReplaced(string(seen), stormBrowser)
	}
	if change["action"] == "save" {
		s.saves[content] = &stormSave{by: stormBrowser, hasArrived: true}
	}
}

func (s *appStorm) call(operation string, request any) (response []byte, ok bool) {
	body, err := json.Marshal(request)
	must(s.t, err)
	return s.request(http.MethodPost, "/api/v1/"+operation, body)
}

func (s *appStorm) request(method, target string, body []byte) (response []byte, ok bool) {
	r, err := http.NewRequestWithContext(s.ctx, method, "http://"+s.address+target, bytes.NewReader(body))
	must(s.t, err)
	r.Close = true
	r.Header.Set("Authorization", "Bearer "+s.token)
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, false
	}
	defer answer.Body.Close()
	response, err = io.ReadAll(answer.Body)
	return response, err == nil && answer.StatusCode == http.StatusOK
}

// forgetWhatOnlyTheServerHad gives up the contents that nothing can bring back after the server has lost its new history.
func (s *appStorm) forgetWhatOnlyTheServerHad() {
	disks := []fileTexts{readTexts(s.t, s.laptop.Tree), s.desktops[0].files(), s.desktops[1].files()}
	for content, save := range s.saves {
		if save.isChecked {
			continue
		}
		save.hasArrived = false
		save.isForgotten = true
		isOnDisk := slices.ContainsFunc(disks, func(files fileTexts) bool { return files.has(content) })
		if !isOnDisk && save.by == stormBrowser {
			delete(s.saves, content)
		}
	}
}

// check waits until all disks agree, and then looks for each saved content. A client deletes without a precondition, so
// unless people have taken turns, it may have deleted what someone had just saved. Newer clients also delete a directory
// together with what others have saved in it meanwhile. Such contents need only be in history.
func (s *appStorm) check(tookTurns bool) {
	isHistoryEnough := !tookTurns || s.hasDeletedDirectory
	files := s.converge()
	s.noteConflictCopies()
	history := s.history()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, content := range slices.Sorted(maps.Keys(s.saves)) {
		save := s.saves[content]
		isCurrent := files.has(content)
		version, isInHistory := history[hexSum([]byte(content))]
		// A client deletes its conflict copies together with a directory that someone else has deleted.
		isDroppedCopy := save.isConflictCopy && s.hasDeletedDirectory && s.wentWithDirectory[content]
		switch {
		case isCurrent:
		case !isInHistory && isDroppedCopy:
			delete(s.saves, content)
		case !save.isReplaced && !isHistoryEnough:
			s.t.Errorf("nobody has replaced %.20q, but it is gone; history has it as %q", content, version)
		case isInHistory:
			if got := lockstep(s.t, s.ctx, s.server, 0, "history", "cat", version).Stdout; got != content {
				s.t.Errorf("%s has %.20q, want %.20q", version, got, content)
			}
		case save.hasArrived || !save.isReplaced:
			s.t.Errorf("%.20q is neither on a disk nor in history: %+v", content, *save)
		default: // Its author replaced it before it was sent.
			delete(s.saves, content)
		}
		*save = stormSave{by: save.by, isReplaced: !isCurrent, hasArrived: true, isChecked: true}
	}
	s.hasDeletedDirectory = false
	clear(s.wentWithDirectory)
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// history returns a version, as FOLDER:path@REV, for the hash of each content in the server's history.
func (s *appStorm) history() map[string]string {
	type revision struct {
		Revision uint64
		Hash     string
	}
	versions := map[string]string{}
	for _, r := range decode[[]revision](s.t, s.run(s.server, "log docs --json")) {
		if s.revisions[r.Hash] == nil {
			shown := s.run(s.server, fmt.Sprintf("history show docs@%d --json", r.Revision))
			s.revisions[r.Hash] = decode[struct{ List []api.PathChange }](s.t, shown).List
		}
		for _, change := range s.revisions[r.Hash] {
			if change.New != nil {
				versions[change.New.Content] = fmt.Sprintf("docs:%s@%d", change.Path, r.Revision)
			}
		}
	}
	return versions
}
