package gc

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// A disk is watched if it has at least largeDisk bytes, and less than lowPercent of it is free. On a
	// smaller one, the free-space reserve gives the first warning.
	largeDisk  = 50 << 30
	lowPercent = 5
	// forecastHorizon is how far ahead the growth of history is projected.
	forecastHorizon = 14 * 24 * time.Hour
	// Growth is averaged over the last growthWindow, or over minGrowthWindow if the samples cover less.
	// That keeps one busy hour from counting as a trend.
	growthWindow    = 7 * 24 * time.Hour
	minGrowthWindow = 24 * time.Hour
	sampleInterval  = 6 * time.Hour
	// forecastAge is how long a forecast is reused, because every status request asks for it.
	forecastAge = 2 * time.Second

	samplesKey = "pack-sizes" // local note: []sizeSample, oldest first
)

// A sizeSample holds the size in bytes of each pack directory at one time.
type sizeSample struct {
	Time  time.Time           `json:"time"`
	Packs map[id.Folder]int64 `json:"packs"`
}

// A Forecast warns before history fills a disk. Set the exported fields before using it. It is then
// safe for concurrent use.
type Forecast struct {
	Local *local.DB
	// PackDirs is chunks.Store.PackDirs.
	PackDirs func() ([]chunks.PackDir, error)
	// Path returns a path on the disk of a chunks.PackDir, given its Folder.
	Path func(id.Folder) string
	Log  *slog.Logger

	mu       sync.Mutex
	computed time.Time
	warnings []*reason.Reason
}

// Run records the size of history until ctx is done.
func (f *Forecast) Run(ctx context.Context) error {
	ticker := time.NewTicker(time.Hour)
	defer ticker.Stop()
	for {
		if err := f.sample(time.Now()); err != nil {
			f.Log.Warn("cannot record the size of history", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// sample records the current sizes, unless there is a recent sample.
func (f *Forecast) sample(now time.Time) error {
	samples, err := f.samples(now)
	if err != nil {
		return err
	}
	if len(samples) > 0 && now.Sub(samples[len(samples)-1].Time) < sampleInterval {
		return nil
	}
	dirs, err := f.PackDirs()
	if err != nil {
		return err
	}
	next := sizeSample{Time: now, Packs: make(map[id.Folder]int64)}
	for _, d := range dirs {
		next.Packs[d.Folder] = d.Packs
	}
	note, err := json.Marshal(append(samples, next))
	if err != nil {
		return err
	}
	return f.Local.SetNote(samplesKey, note, false)
}

// samples returns the recorded samples that are within growthWindow before now.
func (f *Forecast) samples(now time.Time) ([]sizeSample, error) {
	var samples []sizeSample
	if _, err := f.Local.ReadNote(samplesKey, &samples); err != nil {
		return nil, fmt.Errorf("read earlier sizes: %w", err)
	}
	outside := func(s sizeSample) bool { return s.Time.After(now) || now.Sub(s.Time) > growthWindow }
	return slices.DeleteFunc(samples, outside), nil
}

// Warnings returns a reason for each nearly full disk on which history takes more than the free space,
// or will fill it within two weeks. Failures of the stores are reported elsewhere.
func (f *Forecast) Warnings() []*reason.Reason {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.computed) >= forecastAge {
		f.warnings = f.forecast(time.Now())
		f.computed = time.Now()
	}
	return f.warnings
}

func (f *Forecast) forecast(now time.Time) (warnings []*reason.Reason) {
	dirs, _ := f.PackDirs()
	samples, _ := f.samples(now)
	for _, d := range disksOf(dirs, samples, now) {
		if warning := d.warning(); warning != nil {
			warning.Path = f.Path(d.Folder)
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// A historyDisk sums up the pack directories on one filesystem. Its Folder field comes from the first directory.
type historyDisk struct {
	chunks.PackDir
	growth float64 // bytes per second
}

// disksOf groups dirs by filesystem, and measures their growth since the oldest sample.
func disksOf(dirs []chunks.PackDir, samples []sizeSample, now time.Time) (disks []historyDisk) {
	for _, dir := range dirs {
		var growth float64
		if len(samples) > 0 {
			oldest := samples[0]
			elapsed := max(now.Sub(oldest.Time), minGrowthWindow)
			growth = float64(dir.Packs-oldest.Packs[dir.Folder]) / elapsed.Seconds()
		}
		i := slices.IndexFunc(disks, func(d historyDisk) bool { return d.SameDisk(dir) })
		if i < 0 {
			disks = append(disks, historyDisk{dir, growth})
			continue
		}
		disks[i].Packs += dir.Packs
		disks[i].growth += growth
	}
	return disks
}

// warning says why the disk needs attention, or returns nil. It leaves Path empty.
func (d historyDisk) warning() *reason.Reason {
	nearlyFull := d.Total >= largeDisk && d.Free < d.Total/100*lowPercent
	switch {
	case !nearlyFull:
		return nil
	case d.growth*forecastHorizon.Seconds() > float64(d.Free):
		left := float64(d.Free) / d.growth
		return reason.HistoryFillsDisk(d.Free, int64(left))
	case d.Packs > d.Free:
		return reason.HistoryCrowdsDisk(d.Free, d.Packs)
	}
	return nil
}
