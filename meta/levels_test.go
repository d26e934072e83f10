package meta

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// recordedLog is a log, and what it did when its level was defined. The field names are stored.
type recordedLog struct {
	Test    string // the test that produced it
	Entries [][]byte
	Effects []recordedEffect
}

// recordedEffect is the outcome of an entry, and a digest of its details and of all rows afterwards.
type recordedEffect struct {
	Outcome string
	Refused bool
	Digest  []byte
}

func recordingPath(l level.Level) string { return fmt.Sprintf("testdata/levels/%d.gob.zst", l) }

// TestRecordedLevels checks that commands still do exactly what they do in earlier releases, whose
// logs this one may have to apply.
func TestRecordedLevels(t *testing.T) {
	t.Parallel()
	for l := golden.FirstLevel; l <= level.Latest; l++ {
		logs, err := readRecording(l)
		if errors.Is(err, fs.ErrNotExist) && l > level.Floor {
			continue // Package command checks that each level with additions has a recording.
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, log := range logs {
			if err := log.check(l); err != nil {
				t.Fatalf("level %d, log of %s: %v\nMachines with different releases would diverge. Keep the old "+
					"behavior, and see \"Adding a level\" in CONTRIBUTING.md for the new one.", l, log.Test, err)
			}
		}
	}
}

func readRecording(l level.Level) (logs []recordedLog, err error) {
	data, err := os.ReadFile(recordingPath(l))
	if err != nil {
		return nil, err
	}
	r, err := zstd.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	err = gob.NewDecoder(r).Decode(&logs)
	return logs, err
}

// check returns an error for the first entry that differs from its recording at level l.
func (log recordedLog) check(l level.Level) error {
	effects, err := effectsOfLog(log.Entries)
	for i, got := range effects {
		c := commandIn(log.Entries[i])
		want := log.Effects[i]
		if c != nil && command.Requires(c) > max(l, level.Floor) {
			if want.Refused {
				return nil // A later level has given a meaning to an invalid value, so the rest cannot be compared.
			}
			return fmt.Errorf("entry %d, a %T, now requires level %d", i+1, c, command.Requires(c))
		}
		if !bytes.Equal(got.Digest, want.Digest) || got.Outcome != want.Outcome {
			return fmt.Errorf("entry %d, a %T, has another effect\ngot  %s, rows %x\nwant %s, rows %x\n%.1500s",
				i+1, c, got.Outcome, got.Digest, want.Outcome, want.Digest, fmt.Sprintf("%+v", c))
		}
	}
	return err
}

// commandIn returns the command of a log entry, or nil if the entry holds only a part of one.
func commandIn(data []byte) command.Command {
	e, err := decodeLogEntry(data)
	if err != nil {
		return nil
	}
	c, _ := e.decode(e.data)
	return c
}

// effectsOfLog applies entries to a new machine. With an error, it returns the effects up to there.
func effectsOfLog(entries [][]byte) (effects []recordedEffect, err error) {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	m, err := NewStateMachine(oneDB{db}, nil)
	if err != nil {
		return nil, err
	}
	var state []byte
	for i, data := range entries {
		index := uint64(i + 1)
		if err := m.Apply(index, data); err != nil {
			return effects, err
		}
		o, _ := m.Result(index)
		state = fmt.Appendf(state[:0], "%d %x %x %x\n", o.Sequence, o.Entry[:], o.Hash, o.Detail)
		rows, err := db.Iter(nil, nil)
		if err != nil {
			return effects, err
		}
		for rows.Next() {
			for _, b := range [][]byte{rows.Key(), rows.Value()} {
				state = appendUint64(state, uint64(len(b)))
				state = append(state, b...)
			}
		}
		if err := rows.Close(); err != nil {
			return effects, err
		}
		digest := sha256.Sum256(state)
		outcome := fmt.Sprintf("kind %d, revision %d, reason %q", o.Kind, o.Revision, o.Reason)
		effects = append(effects, recordedEffect{outcome, o.Kind == Refused, digest[:4]})
	}
	return effects, nil
}
