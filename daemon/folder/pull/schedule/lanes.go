package schedule

import (
	"cmp"
	"path"
	"slices"
	"time"
	"unique"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Lane is a class of jobs with its own limit on concurrency.
type Lane uint8

// Lanes, in order of priority.
const (
	Express Lane = iota // recent edits of small files
	Recent              // recent edits of larger files, one to a job
	Normal
	Bulk // the large files of an import
)

// IsEdit reports whether the jobs of the lane bring recent edits, for which a user may be waiting.
func (l Lane) IsEdit() bool { return l <= Recent }

const (
	// maxJobs is the number of concurrent jobs in a lane. The Recent lane takes up to maxRecentJobs, if
	// each is smaller than those that are running.
	maxJobs       = 2
	maxRecentJobs = 8

	// Entries that arrive together are an import if they are more than expressEntries. So are files
	// above sizableBytes if more than fewFiles of their series are pending.
	expressEntries = 64
	sizableBytes   = 256 << 10
	fewFiles       = 4
	// expressBytes is the size of the largest download in the Express lane.
	expressBytes = 1 << 20
	// bulkBytes is the download size from which a file of an import goes to the Bulk lane.
	bulkBytes = 8 << 20
	// stragglerBytes is the size from which a file is likely to be committed after the rest of its import.
	stragglerBytes = 64 << 20
)

// A series is a set of files that are probably alike, such as the photos in a directory. An import is
// committed in parts of any size, together with whatever the user saves meanwhile. Series tell them apart.
type series struct {
	dir       unique.Handle[id.Path]
	extension string
	isNew     bool
}

func (it *item) series() series { return series{it.dir, path.Ext(it.name), it.isNew} }

// countSizable adds n to the count of an item's series, if it is sizable.
func (q *Queue) countSizable(it *item, n int) {
	if it.bytes <= sizableBytes {
		return
	}
	s := it.series()
	q.sizable[s] += n
	if q.sizable[s] == 0 {
		delete(q.sizable, s)
	}
}

// isImported reports whether it is one of many sizable files in its series.
func (q *Queue) isImported(it *item) bool {
	return it.bytes > sizableBytes && q.sizable[it.series()] > fewFiles
}

// A census lists the first downloads of each series among entries that arrive together.
type census map[series][]entry.ID

func (c census) add(e entry.ID, p id.Path, isNew bool) {
	if len(c) > expressEntries {
		return
	}
	s := series{unique.Make(p.Dir()), path.Ext(p.Base()), isNew}
	if len(c[s]) <= fewFiles {
		c[s] = append(c[s], e)
	}
}

// exceptions returns the files that belong to no long series, provided that there are only a few.
func (c census) exceptions() (ids []entry.ID) {
	for _, members := range c {
		if len(members) <= fewFiles {
			ids = append(ids, members...)
		}
	}
	if len(c) > expressEntries || len(ids) > fewFiles {
		return nil
	}
	slices.SortFunc(ids, func(a, b entry.ID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// hasRoom reports whether a lane can start another job.
func (q *Queue) hasRoom(lane Lane) bool {
	running := q.jobs[lane]
	if len(running) < maxJobs {
		return true
	}
	if lane != Recent || len(running) >= maxRecentJobs || len(q.lanes[Recent]) == 0 {
		return false
	}
	return q.lanes[Recent][0].bytes < slices.Min(running)
}

// isIdle reports whether no job is running.
func (q *Queue) isIdle() bool {
	return !slices.ContainsFunc(q.jobs[:], func(running []int64) bool { return len(running) > 0 })
}

// orderRecent puts the smallest file of the Recent lane first. If files keep arriving faster than they
// can be downloaded, they are an import, so only the newest stay in the lane.
func (q *Queue) orderRecent() {
	waiting := q.lanes[Recent]
	if len(waiting) > fewFiles {
		slices.SortStableFunc(waiting, func(a, b *item) int { return cmp.Compare(a.since, b.since) })
		older := waiting[:len(waiting)-fewFiles]
		for _, it := range older {
			it.lane = Normal
		}
		q.lanes[Normal] = append(q.lanes[Normal], older...)
		waiting = slices.Delete(waiting, 0, len(older))
	}
	slices.SortStableFunc(waiting, func(a, b *item) int { return cmp.Compare(a.bytes, b.bytes) })
	q.lanes[Recent] = waiting
}

// downloadLane returns the lane that downloads an item, which has been planned in the given lane. Large
// files are planned together with the entries that they came with, and then move to their own lanes.
func (q *Queue) downloadLane(it *item, planned Lane) Lane {
	isLargeEdit := it.lane == Express && it.bytes > expressBytes
	switch {
	case planned == Bulk:
		return Bulk
	case it.lane == Recent, isLargeEdit && !q.isStraggler(it):
		return Recent
	case it.bytes >= bulkBytes:
		return Bulk
	}
	return planned
}

// isStraggler reports whether it is a very large new file in a directory that an import is filling.
func (q *Queue) isStraggler(it *item) bool {
	if !it.isNew || it.bytes < stragglerBytes {
		return false
	}
	for _, other := range q.items {
		if other.dir == it.dir && other.isNew && other.phase <= running && !other.lane.IsEdit() {
			return true
		}
	}
	return false
}

const (
	// jobTime is how long the downloads of a job in the Normal or Bulk lane should take. Its files appear
	// together, so they appear one by one on a slow link, and a fast link has few jobs.
	jobTime = 3 * time.Second
	// Such a job has minJobBytes to jobBytes, or firstJobBytes while the speed is not known.
	minJobBytes, firstJobBytes = 1 << 20, 4 << 20
	// maxGrowth limits the size of a job, as a multiple of the one that was measured.
	maxGrowth = 8
	// speedLifetime is how long a measurement is used. The machine may move to another network.
	speedLifetime = time.Minute
)

// jobSizer adapts the size of jobs to the speed of their downloads. Its zero value is ready.
type jobSizer struct {
	bytes    int64
	measured time.Time
}

// limit returns the size of the next job in bytes.
func (s *jobSizer) limit(now time.Time) int64 {
	if now.Sub(s.measured) > speedLifetime {
		return firstJobBytes
	}
	return s.bytes
}

// observe takes the measurement of a job. A quick job never lowers the limit, however small it was.
func (s *jobSizer) observe(bytes int64, took time.Duration, now time.Time) {
	if bytes == 0 || took <= 0 {
		return
	}
	fitting := int64(float64(bytes) * min(jobTime.Seconds()/took.Seconds(), maxGrowth))
	if took <= jobTime {
		fitting = max(fitting, s.limit(now))
	}
	s.bytes = min(max(fitting, minJobBytes), jobBytes)
	s.measured = now
}

// Downloaded tells the queue how long it took to get the given bytes of a job's content.
func (q *Queue) Downloaded(job Job, bytes int64, took time.Duration) {
	if !job.Lane.IsEdit() {
		q.sizer.observe(bytes, took, time.Now())
	}
}

// isComplete reports whether a job that has some entries must not take more, given its size with the next.
func (q *Queue) isComplete(lane Lane, bytes int64) bool {
	switch lane {
	case Express:
		return false // Its large files are only planned there.
	case Recent:
		return true
	}
	return bytes > q.sizer.limit(time.Now())
}
