package schedule

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const photo = 3 << 20

// save adds a revision with new files of the given sizes in the root. Those of one size are a series.
func (r receiver) save(sizes ...int64) {
	head := r.Head() + 1
	r.Update(r.state(), head, func(yield func(id.Revision, entry.ID) bool) {
		for _, size := range sizes {
			i := len(r.remote)
			v := entry.Version{ID: entry.ID{1, byte(i >> 8), byte(i)}, State: entry.Live}
			v.Kind = entry.File
			v.Name = fmt.Sprint(i, ".", size)
			v.Size = size
			r.remote[v.ID] = v
			yield(head, v.ID)
		}
	}, nil, func(id.Path) {})
}

// startAll returns all jobs that can start, without finishing them.
func (r receiver) startAll() (all []Job) {
	for {
		_, jobs, ok := r.Next(r.state())
		if !ok {
			return all
		}
		all = append(all, jobs...)
	}
}

func (r receiver) expectJob(t *testing.T, lane Lane, bytes int64) {
	t.Helper()
	jobs := r.startAll()
	if len(jobs) != 1 || jobs[0].Lane != lane || jobs[0].Bytes != bytes {
		t.Fatalf("want one job of %d bytes in lane %d, got %+v", bytes, lane, jobs)
	}
}

func TestEditsOfAnySizeOvertakeAnImport(t *testing.T) {
	r := newReceiver()
	r.save(slices.Repeat([]int64{photo}, 60)...)
	for _, job := range r.startAll() {
		if job.Lane.IsEdit() || len(job.Ops) != 1 {
			t.Fatalf("the import has a job of %d files in lane %d", len(job.Ops), job.Lane)
		}
	}
	r.save(70 << 20) // a video that was committed after the photos
	r.expectJob(t, Bulk, 70<<20)
	for _, size := range []int64{30 << 20, 40 << 20, 1_500_000} {
		r.save(size)
		r.expectJob(t, Recent, size)
	}
	r.save(400_000)
	r.expectJob(t, Express, 400_000)
}

func TestLargeEditOvertakesPhotosThatCameOneByOne(t *testing.T) {
	r := newReceiver()
	var running []Job
	for range 30 {
		r.save(photo)
		running = append(running, r.startAll()...)
	}
	r.save(20 << 20)
	running = append(running, r.startAll()...)
	photos := 0
	for ; running[0].Bytes == photo; running = append(running[1:], r.startAll()...) {
		if running[0].Lane.IsEdit() {
			photos++
		}
		r.Finish(running[0], []materialize.Result{{State: materialize.Done}})
	}
	if running[0].Lane != Recent || photos >= maxJobs+fewFiles {
		t.Errorf("the edit is in lane %d, behind %d urgent photos", running[0].Lane, photos)
	}
}

func TestEditIsFoundInPartsOfAnImport(t *testing.T) {
	for _, photos := range []int{1, 7, 100, 2 * maxItems} {
		r := newReceiver()
		r.save(slices.Repeat([]int64{photo}, 10)...)
		r.startAll()
		r.save(append(slices.Repeat([]int64{photo}, photos), 400_000)...)
		r.expectJob(t, Express, 400_000)
	}
}

func TestJobsFollowTheSpeedOfTheLink(t *testing.T) {
	r := newReceiver()
	r.save(slices.Repeat([]int64{photo}, 300)...)
	run := func(bytesPerSecond int64) (files int) {
		for range 4 {
			jobs, _ := r.runNext(materialize.Done)
			job := jobs[0]
			r.Downloaded(job, job.Bytes, time.Duration(job.Bytes)*time.Second/time.Duration(bytesPerSecond))
			files = len(job.Ops)
		}
		return files
	}
	if files := run(100 << 20); files != jobBytes/photo {
		t.Errorf("a job on a fast link has %d files", files)
	}
	if got := r.sizer.limit(time.Now().Add(2 * speedLifetime)); got != firstJobBytes {
		t.Errorf("an old measurement allows %d bytes", got)
	}
	if files := run(1 << 20); files != 1 {
		t.Errorf("a job on a slow link has %d files", files)
	}
}
