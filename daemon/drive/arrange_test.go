package drive_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// arrangeFixture is a member without a leader. Besides docs, it has the empty folder mine.
type arrangeFixture struct {
	*treesFixture
	writer   *drive.Writer
	arranger *drive.Arranger
	// elsewhere has the content that other machines supply, by its hash.
	elsewhere map[id.Digest]string
}

func newArrangeFixture(t *testing.T) *arrangeFixture {
	t.Parallel()
	fx := &arrangeFixture{treesFixture: newTreesFixture(t, nil), elsewhere: map[id.Digest]string{}}
	fx.OpenChunks()
	fx.DoInCluster(command.FolderCmd{Op: command.FolderCreate, ID: id.Folder{0xaa}, Name: "mine"})
	read := func(_ context.Context, _ id.Folder, file api.DriveEntry, offset, length int64, w io.Writer) error {
		text, ok := fx.elsewhere[file.Hash]
		if !ok {
			return reason.Errorf(reason.DriveUnavailable(""), "no machine is connected")
		}
		_, err := io.Copy(w, io.NewSectionReader(strings.NewReader(text), offset, length))
		return err
	}
	fx.writer = drive.NewWriter(drive.WriterOptions{
		Trees: fx.trees, Machine: fx.Machine, Local: fx.Local, Chunks: fx.Chunks, ReadTo: read, SpoolDir: t.TempDir(),
		Proposer: propose.New(propose.Options{Self: fx.Self, Local: fx.Local, Machine: fx.Machine}),
	})
	fx.restart()
	return fx
}

func (fx *arrangeFixture) restart() {
	fx.arranger = drive.NewArranger(fx.writer, func() bool { return false })
}

func arrangeOf(action api.ArrangeAction, from, to string, paths ...string) api.ArrangeRequest {
	r := api.ArrangeRequest{Action: action, Folder: from}
	folder, dir, _ := strings.Cut(to, "/")
	r.To = api.Target{Folder: folder, Rel: api.RawPath(dir)}
	for _, p := range paths {
		r.Items = append(r.Items, api.ArrangeItem{Path: api.RawPath(p)})
	}
	return r
}

func (fx *arrangeFixture) arrange(r api.ArrangeRequest) api.ArrangeResult {
	fx.T.Helper()
	result, err := fx.arranger.Arrange(fx.T.Context(), r)
	if err != nil {
		fx.T.Fatal(err)
	}
	return result
}

func (fx *arrangeFixture) expectFailure(r api.ArrangeRequest, want reason.Code) {
	fx.T.Helper()
	if _, err := fx.arranger.Arrange(fx.T.Context(), r); err == nil || api.DriveCode(err) != want {
		fx.T.Errorf("%+v: got %v, want %s", r, err, want)
	}
}

// save queues a file in mine, or a directory if text is empty.
func (fx *arrangeFixture) save(p api.RawPath, text string) {
	fx.T.Helper()
	c := api.DriveChange{Folder: "mine", Action: api.DriveSave, Path: p, Size: int64(len(text))}
	if text == "" {
		c.Action = api.DriveMakeDirectory
	}
	if _, err := fx.writer.Change(fx.T.Context(), c, strings.NewReader(text)); err != nil {
		fx.T.Fatal(err)
	}
}

func (fx *arrangeFixture) namesInMine(p api.RawPath) string {
	fx.T.Helper()
	page, err := fx.trees.List(fx.T.Context(), api.DriveListRequest{DriveTree: api.DriveTree{Folder: "mine"}, Path: p})
	if err != nil {
		fx.T.Fatal(err)
	}
	var names []string
	for _, e := range page.Entries {
		names = append(names, string(e.Name))
	}
	return strings.Join(names, " ")
}

func (fx *arrangeFixture) lastQueued() id.Sequence {
	last, err := fx.Local.LastSequence(fx.Folder)
	if err != nil {
		fx.T.Fatal(err)
	}
	return last
}

func TestSelectionIsOneChange(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.Commit("put a 1", "dir d", "put d/b 2", "dir to", "put old 3")
	old, err := fx.stat(api.Rev{}, "old")
	if err != nil {
		t.Fatal(err)
	}
	fx.Commit("mv old new")
	r := arrangeOf(api.ArrangeMove, "docs", "docs/to", "d/b", "a", "d", "gone")
	r.Items = append(r.Items, api.ArrangeItem{ID: old.ID, Path: "old"})
	if got := fx.arrange(r); got.Done != 4 || got.Vanished != 1 || got.Revision == 0 {
		t.Errorf("the result is %+v", got)
	}
	fx.expectNames(api.Rev{}, "to", "a d new")
	fx.expectNames(api.Rev{}, "to/d", "b")
	fx.expectFailure(arrangeOf(api.ArrangeMove, "docs", "docs/to/d", "to"), reason.DriveInvalidPath.Code())
	fx.expectFailure(arrangeOf(api.ArrangeCopy, "docs", "docs/to", "to"), reason.DriveInvalidPath.Code())
	fx.expectFailure(arrangeOf(api.ArrangeMove, "docs", "docs/gone", "to"), reason.DriveNotFound.Code())

	before := fx.lastQueued()
	fx.arrange(arrangeOf(api.ArrangeRemove, "docs", "", "to/a", "to/d"))
	fx.expectNames(api.Rev{}, "to", "new")
	if saves := fx.lastQueued() - before; saves != 1 {
		t.Errorf("the removal took %d saves", saves)
	}
}

func TestTakenNames(t *testing.T) {
	const composed, decomposed = "caf\u00e9.txt", "cafe\u0301.txt"
	fx := newArrangeFixture(t)
	fx.Commit("put "+composed+" 1", "put free 2", "dir to", "put to/"+decomposed+" 3")
	r := arrangeOf(api.ArrangeMove, "docs", "docs/to", composed, "free")
	if got := fx.arrange(r); got.Done != 0 || got.Revision != 0 || len(got.Taken) != 1 {
		t.Errorf("asking gives %+v", got)
	}
	r.IfTaken = api.TakenSkip
	if got := fx.arrange(r); got.Done != 1 || len(got.Taken) != 1 {
		t.Errorf("skipping gives %+v", got)
	}
	fx.expectNames(api.Rev{}, "", composed+" to")
	r.IfTaken = api.TakenKeepBoth
	if got := fx.arrange(r); len(got.Renamed) != 1 || got.Renamed[0] != "caf\u00e9 (2).txt" {
		t.Errorf("keeping both gives %+v", got)
	}
	fx.expectNames(api.Rev{}, "to", decomposed+" caf\u00e9 (2).txt free")

	r = arrangeOf(api.ArrangeCopy, "docs", "", "to")
	r.IfTaken = api.TakenKeepBoth
	fx.arrange(r)
	fx.expectNames(api.Rev{}, "to (2)", decomposed+" caf\u00e9 (2).txt free")
}

func TestRepeatOfAnArrangementGetsTheFirstAnswer(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.Commit("put a 1")
	r := arrangeOf(api.ArrangeCopy, "docs", "", "a", "gone")
	r.IfTaken = api.TakenKeepBoth
	r.Key = "key"
	first := fx.arrange(r)
	fx.arrange(arrangeOf(api.ArrangeRemove, "docs", "", "a (2)"))
	fx.restart()
	if again := fx.arrange(r); !reflect.DeepEqual(again, first) {
		t.Errorf("the repeat gives %+v, want %+v", again, first)
	}
	fx.expectNames(api.Rev{}, "", "a")
}

func TestAnotherArrangementWithAUsedKeyIsRefused(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.Commit("put a 1", "put b 2", "dir to")
	first := arrangeOf(api.ArrangeCopy, "docs", "docs/to", "a")
	first.Key = "key"
	fx.arrange(first)
	for _, other := range []api.ArrangeRequest{
		arrangeOf(api.ArrangeCopy, "docs", "docs/to", "b"),
		arrangeOf(api.ArrangeCopy, "docs", "mine", "a"),
		arrangeOf(api.ArrangeRemove, "docs", "", "a"),
	} {
		other.Key = first.Key
		if got, err := fx.arranger.Arrange(t.Context(), other); err == nil {
			t.Errorf("%+v is answered with %+v", other, got)
		}
	}
	fx.expectNames(api.Rev{}, "to", "a")
}

// interrupted is a principal with a function that runs before each commit, and one that runs after it.
type interrupted struct {
	drive.Principal
	before, after func()
}

func (p interrupted) Commit(ctx context.Context, b drive.Batch) (uint64, error) {
	p.before()
	defer p.after()
	return p.Principal.Commit(ctx, b)
}

func TestOriginalStaysIfItsCopyGoesWhileTheDeletionWaits(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.save("a", "text")
	removeCopy := func() { fx.arrange(arrangeOf(api.ArrangeRemove, "docs", "", "a")) }
	got, err := fx.arranger.ArrangeAs(t.Context(), drive.Arrangement{
		ArrangeRequest: arrangeOf(api.ArrangeMove, "mine", "docs", "a"),
		Source:         interrupted{fx.writer.OwnPrincipal(id.Folder{0xaa}), removeCopy, func() {}},
		Destination:    interrupted{fx.writer.OwnPrincipal(fx.Folder), func() {}, func() { fx.ApplyQueued(1) }},
	})
	if names := fx.namesInMine(""); err != nil || names != "a" || got.Stayed != 1 {
		t.Errorf("the source has %q, and the result is %+v, %v", names, got, err)
	}
}

func TestUnavailableContentChangesNothing(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.Commit("dir d")
	fx.Edit(putText("d/a", "text"))
	r := arrangeOf(api.ArrangeCopy, "docs", "mine", "d")
	fx.expectFailure(r, reason.DriveUnavailable.Code())
	if got := fx.namesInMine(""); got != "" {
		t.Errorf("the destination has %q", got)
	}
	hash := id.Sum([]byte("text"))
	fx.elsewhere[hash] = "text"
	fx.arrange(r)
	if got := fx.namesInMine("d"); got != "a" || !fx.Chunks.Has([]id.Digest{hash})[0] {
		t.Errorf("the destination has %q, or its content is not stored", got)
	}
}

func TestOriginalsLeaveOnceTheArrivalIsCommitted(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.save("d", "")
	for _, p := range []api.RawPath{"d/edited", "d/same", "d/taken back"} {
		fx.save(p, "old")
	}
	r := arrangeOf(api.ArrangeMove, "mine", "docs", "d")
	r.Key = "key"
	if got := fx.arrange(r); !got.Waiting || fx.namesInMine("d") != "edited same taken back" {
		t.Fatalf("without a quorum, the result is %+v, and the source has %q", got, fx.namesInMine("d"))
	}
	fx.expectNames(api.Rev{}, "d", "edited same taken back")
	fx.save("d/edited", "new")
	fx.save("d/added", "new")
	fx.arrange(arrangeOf(api.ArrangeRemove, "docs", "", "d/taken back"))
	fx.ApplyQueued(1)

	fx.restart()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- fx.arranger.Run(ctx, nil, slog.New(slog.DiscardHandler)) }()
	for deadline := time.Now().Add(time.Minute); strings.Contains(fx.namesInMine("d"), "same") && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	got := fx.arrange(r)
	cancel()
	<-done
	if names := fx.namesInMine("d"); names != "added edited taken back" || got.Waiting || got.Stayed != 3 {
		t.Errorf("the source has %q, and the result is %+v", names, got)
	}
}

func TestLargeTreeTakesAsFewSavesAsFit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	fx := newArrangeFixture(t)
	fx.Commit("dir d")
	for _, half := range []string{"a", "b"} {
		fx.Edit(func(e *pathedit.Editor) {
			for i := range command.MaxChanges/2 + 1 {
				e.Create(id.Path(fmt.Sprint("d/", half, i)), entry.Entry{Kind: entry.Dir})
			}
		})
	}
	fx.arrange(arrangeOf(api.ArrangeCopy, "docs", "mine", "d"))
	if saves, err := fx.Local.LastSequence(id.Folder{0xaa}); saves != 2 || err != nil {
		t.Errorf("the copy took %d saves: %v", saves, err)
	}
	removal := fx.arrange(arrangeOf(api.ArrangeRemove, "mine", "", "d"))
	if len(removal.Earlier) != 1 || removal.Earlier[0] == removal.Revision {
		t.Errorf("the answer does not name both revisions for an undo: %+v", removal)
	}
	if got := fx.namesInMine(""); got != "" {
		t.Errorf("%q is left", got)
	}
}
