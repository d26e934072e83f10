package raftnode

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// salvageBatch is how many entries are copied at once.
const salvageBatch = 64

// salvage quarantines a corrupt log and copies the entries before the first corrupt one to a
// new log. Only Recover may use it. A node that remains in a cluster may have acknowledged the
// entries that are lost.
func salvage(dir string, log *slog.Logger) error {
	path := filepath.Join(dir, "log")
	quarantined := path + "." + quarantinePrefix + time.Now().UTC().Format("20060102T150405.000Z")
	intact := checkBolt(path, log) == nil
	if err := os.Rename(path, quarantined); err != nil {
		return fmt.Errorf("quarantine the corrupt log: %w", err)
	}
	if !intact {
		return nil // the file cannot be opened safely
	}
	from, err := openLog(quarantined)
	if err != nil {
		return err
	}
	to, err := openLog(path)
	if err != nil {
		return errors.Join(err, from.Close())
	}
	return errors.Join(copyIntact(from, to), from.Close(), to.Close())
}

// copyIntact copies the term and all entries up to the first unreadable one.
func copyIntact(from, to LogBackend) error {
	if term, err := from.GetUint64(keyCurrentTerm); err == nil {
		if err := to.SetUint64(keyCurrentTerm, term); err != nil {
			return err
		}
	}
	next, err := from.FirstIndex()
	for err == nil && next > 0 {
		var batch []*raft.Log
		for len(batch) < salvageBatch {
			l := new(raft.Log)
			if err = from.GetLog(next, l); err != nil {
				break
			}
			batch = append(batch, l)
			next++
		}
		if len(batch) == 0 {
			break
		}
		if serr := to.StoreLogs(batch); serr != nil {
			return serr
		}
	}
	if errors.Is(err, ErrLogDamaged) || errors.Is(err, raft.ErrLogNotFound) {
		return nil
	}
	return err
}
