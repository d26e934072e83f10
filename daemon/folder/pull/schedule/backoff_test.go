package schedule

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestManyMissingFilesAreRetriedRarely(t *testing.T) {
	for files, want := range map[int]time.Duration{1: 5 * time.Second, 6000: time.Minute} {
		q, job, results := New(), Job{Ops: make([]reconcile.Op, files)}, make([]materialize.Result, files)
		for i := range files {
			job.Ops[i].New.ID, results[i].State = entry.ID{1, byte(i), byte(i >> 8)}, materialize.Missing
			q.index(&item{id: job.Ops[i].ID(), phase: running})
		}
		for range 12 {
			q.jobs[job.Lane] = []int64{job.Bytes}
			q.Finish(job, results)
		}
		if got := q.items[job.Ops[0].ID()].retryBackoff; got != want {
			t.Errorf("%d missing files are retried every %v, want %v", files, got, want)
		}
	}
}
