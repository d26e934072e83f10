package chunks

import (
	"testing"
	"time"
)

func TestImportsAreJudgedAsAWhole(t *testing.T) {
	type step struct {
		wait                 time.Duration
		bytes, room, written int64
		retry, want          bool
	}
	for name, steps := range map[string][]step{ // The disk has 1000 bytes.
		"a save needs no room":     {{bytes: 20, want: true}},
		"an import that fits":      {{bytes: 300, room: 300, want: true}},
		"the end of a refused one": {{bytes: 301, room: 300}, {bytes: 10, room: 300}},
		"space is freed":           {{bytes: 301, room: 300}, {bytes: 301, room: 400, retry: true, want: true}},
		"it trickles in":           {{bytes: 15, room: 20, want: true}, {bytes: 15, room: 5, written: 15}},
		"a later save": {
			{bytes: 301},
			{wait: ImportPause, bytes: 301, retry: true},
			{wait: time.Second, bytes: 10, want: true},
		},
	} {
		var current currentImport
		now := time.Unix(0, 0)
		for i, s := range steps {
			now = now.Add(s.wait)
			state := importState{room: s.room, diskSize: 1000, written: s.written, now: now}
			if got := current.judge(s.bytes, !s.retry, state); got != s.want {
				t.Errorf("%s: step %d is admitted: %v", name, i, got)
			}
		}
	}
}

func TestImportLeavesRoomForIncomingFiles(t *testing.T) {
	d := disk{free: 900, total: 1000, reserve: 8}
	for incoming, want := range map[int64]int64{0: 800, 600: 200, 850: 0} {
		if got := d.importRoom(incoming); got != want {
			t.Errorf("with %d bytes to come, an import may take %d, want %d", incoming, got, want)
		}
	}
}

func TestStorableFollowsTheImportRule(t *testing.T) {
	for incoming, want := range map[int64]int64{0: 800, 600: 200, 850: 20, 879: 5, 885: 0, 900: 0} {
		c := Capacity{Free: 900, Total: 1000, Reserve: 8, Incoming: incoming}
		if got := c.Storable(); got != want {
			t.Errorf("with %d bytes to come, the disk accepts %d, want %d", incoming, got, want)
		}
	}
}
