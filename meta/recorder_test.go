package meta

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// These limits keep a recording small, and quick to replay.
const (
	maxRecordedEntries = 300       // of one log
	maxRecordedEntry   = 8 << 10   // bytes
	maxRecordedPerTest = 150 << 10 // bytes
)

// recorder collects the logs of the tests' worlds for TestRecordedLevels, if a level is to be recorded.
var recorder = logRecorder{level: level.Level(golden.LevelToRecord()), sizes: make(map[string]int)}

type logRecorder struct {
	level level.Level

	mu    sync.Mutex
	logs  []recordedLog
	sizes map[string]int // by top-level test
}

// add keeps as much of a log as the limits allow, if that requires exactly r's level.
func (r *logRecorder) add(test string, entries []IndexedEntry) {
	if r.level == 0 {
		return
	}
	log := recordedLog{Test: test}
	required, size := level.Floor, 0
	for _, e := range entries[:min(len(entries), maxRecordedEntries)] {
		if len(e.Data) > maxRecordedEntry {
			break
		}
		if c := commandIn(e.Data); c != nil {
			required = max(required, command.Requires(c))
		}
		log.Entries = append(log.Entries, e.Data)
		size += len(e.Data)
	}
	parent, _, _ := strings.Cut(test, "/")
	r.mu.Lock()
	defer r.mu.Unlock()
	if required == r.level && r.sizes[parent] < maxRecordedPerTest {
		r.sizes[parent] += size
		r.logs = append(r.logs, log)
	}
}

// save writes the recording, after all tests have ended.
func (r *logRecorder) save() error {
	if len(r.logs) == 0 {
		return fmt.Errorf("no test proposes a command of level %d to a world", r.level)
	}
	slices.SortStableFunc(r.logs, func(a, b recordedLog) int { return strings.Compare(a.Test, b.Test) })
	for i, log := range r.logs {
		// Some tests tamper with their store, so the effects come from a new one.
		effects, err := effectsOfLog(log.Entries)
		if err != nil {
			return fmt.Errorf("replay the log of %s: %w", log.Test, err)
		}
		r.logs[i].Effects = effects
	}
	var data bytes.Buffer
	w, err := zstd.NewWriter(&data, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	if err := errors.Join(gob.NewEncoder(w).Encode(r.logs), w.Close()); err != nil {
		return err
	}
	return golden.Record(recordingPath(r.level), data.Bytes())
}
