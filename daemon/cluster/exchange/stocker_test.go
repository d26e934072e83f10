package exchange

import (
	"context"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestInstalledVersionDoesNotWaitForDownloads(t *testing.T) {
	photo := &version{entry: entry.ID{1}, content: file("photo").Content, position: 1}
	document := &version{entry: entry.ID{2}, content: file("document").Content, position: 2}
	onDisk := map[entry.ID]bool{document.entry: true}
	var stored []meta.Content
	store := func(_ context.Context, _ id.Folder, batch []meta.Content) ([]int, error) {
		stored = append(stored, batch...)
		return nil, nil
	}
	p := packer{stocker: &stocker{service: &Service{opts: Options{Store: store}}}, waiting: []*version{photo, document}}
	p.areInstalled = func(versions []meta.Content) (installed []bool, _ error) {
		for _, v := range versions {
			installed = append(installed, onDisk[v.ID])
		}
		return installed, nil
	}
	for _, want := range [][]*version{{document}, {document, photo}} {
		if _, err := p.packInstalled(t.Context()); err != nil || !slices.Equal(stored, contentsOf(want)) {
			t.Errorf("stored %v, error %v; want %v", stored, err, contentsOf(want))
		}
		onDisk[photo.entry] = true
	}
}

func TestCourierIsToldOfMissingVersions(t *testing.T) {
	courier := id.Node{1}
	var list versionList
	offer(t, list.take, save("", "own"), signed(save("own", "by a third machine")))
	stock := stock{tried: 2, gaps: gapsOf(list.found), noRoom: true}
	for ours, want := range map[id.Sequence]peers.SaveState{
		1: {Taken: 9, Fetched: 9},
		2: {Taken: 9, Fetched: 9, Lacking: true, Obstacle: peers.NoRoom},
	} {
		reached := position{theirs: 9, ours: ours}
		l := link{peer: courier, taken: reached, unfetched: []position{reached}}
		var got peers.SaveState
		l.describeContent(&got, stock)
		if got != want {
			t.Errorf("up to position %d: got %+v, want %+v", ours, got, want)
		}
	}
}

func TestDraftIsLostOnlyIfThePeerKeepsDenyingIt(t *testing.T) {
	source, other := id.Node{1}, id.Node{2}
	draft := &version{position: 1, replaced: true}
	attempt := func(times int, answered ...id.Node) (lacking bool) {
		for range times {
			draft.deniedBy(answered)
		}
		return stock{tried: 1, gaps: gapsOf([]*version{draft})}.lacks(source, 1)
	}
	if !attempt(2*lostAfter, other) {
		t.Error("lost while its source was unreachable")
	}
	attempt(lostAfter-1, source)
	attempt(1)
	if !attempt(lostAfter-1, source) {
		t.Error("denials from before a disconnection were counted")
	}
	if attempt(1, source) {
		t.Error("not lost although its source lacks it")
	}
	draft.replaced = false
	if !attempt(1, source) {
		t.Error("the newest version counts as lost")
	}
}
