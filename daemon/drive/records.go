package drive

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// recordPrefix starts the name of each note that has a record.
	recordPrefix = "drive-arrange/"
	// recordLifetime is how long a repeat gets the first answer. A later one still has no effect.
	recordLifetime = 24 * time.Hour
	// finishPause lets one pass over the records cover many commits.
	finishPause = 500 * time.Millisecond
	// finishRetry is the pause after a failure to finish a move.
	finishRetry = 5 * time.Second
)

// A record has what history cannot tell about a request to the Arranger. It is durable before the first commit.
type record struct {
	Key command.Key
	// Request is the result of Arrangement.digest.
	Request id.Digest
	Made    time.Time
	// Answer has no Revision until the last commit in the destination is known to be made.
	Answer api.ArrangeResult
	// IsKept is false if the client has sent no key, and so cannot ask again.
	IsKept bool
	// Move is nil unless originals have yet to leave.
	Move *unfinishedMove
}

func recordName(key command.Key) string { return recordPrefix + hex.EncodeToString(key[:]) }

func (a *Arranger) load(key command.Key) (rec record, found bool, err error) {
	found, err = a.writer.opts.Local.ReadNote(recordName(key), &rec)
	if errors.Is(err, local.ErrBadNote) { // History keeps a repeat from having an effect.
		return record{}, false, nil
	}
	return rec, found, err
}

// store makes rec durable.
func (a *Arranger) store(rec record) error { return a.write(rec, true) }

// update is like store for progress that history has too, and that a crash may therefore lose.
func (a *Arranger) update(rec record) error { return a.write(rec, false) }

func (a *Arranger) write(rec record, sync bool) (err error) {
	var note []byte
	if rec.IsKept || rec.Move != nil {
		if note, err = json.Marshal(rec); err != nil {
			return err
		}
	}
	if err := a.writer.opts.Local.SetNote(recordName(rec.Key), note, sync && note != nil); err != nil {
		return fmt.Errorf("record the request: %w", err)
	}
	select {
	case a.recorded <- struct{}{}:
	default:
	}
	return nil
}

func (a *Arranger) forget(key command.Key) error {
	return a.writer.opts.Local.SetNote(recordName(key), nil, false)
}

// Shares finds the principals that are not this machine.
type Shares interface {
	// Principal checks nothing. If the share has ended, the methods of the result fail.
	Principal(Identity) (Principal, error)
}

// Run finishes the moves between folders that a crash, a client that hung up or the lack of a quorum has interrupted,
// and deletes old records. It runs until ctx is done, and then returns nil.
func (a *Arranger) Run(ctx context.Context, shares Shares, log *slog.Logger) error {
	applied, stop := a.writer.opts.Machine.Watch()
	defer stop()
	isFailing := false
	for {
		hasMoves, err := a.tendRecords(ctx, shares)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !isFailing {
			log.Warn("a move between folders has left its originals in place", "error", err)
		}
		isFailing = err != nil
		var progress <-chan struct{}
		var retry <-chan time.Time
		if hasMoves {
			progress = applied
			retry = time.After(finishRetry)
		}
		select {
		case <-ctx.Done():
		case <-a.recorded:
		case <-progress:
		case <-retry:
		}
		if ctxutil.Sleep(ctx, finishPause) != nil {
			return nil
		}
	}
}

// tendRecords reports whether any move is still unfinished.
func (a *Arranger) tendRecords(ctx context.Context, shares Shares) (hasMoves bool, _ error) {
	var due []command.Key
	err := a.writer.opts.Local.Notes(recordPrefix, func(note []byte) {
		var rec record
		if local.DecodeNote(note, &rec) != nil {
			return
		}
		if rec.Move != nil || rec.hasExpired() {
			due = append(due, rec.Key)
		}
	})
	for _, key := range due {
		isUnfinished, failure := a.tendRecord(ctx, key, shares)
		hasMoves = hasMoves || isUnfinished
		err = errors.Join(err, failure)
	}
	return hasMoves, err
}

func (rec record) hasExpired() bool { return time.Since(rec.Made) > recordLifetime }

func (a *Arranger) tendRecord(ctx context.Context, key command.Key, shares Shares) (isUnfinished bool, _ error) {
	done, _ := a.tryBegin(key)
	if done == nil { // Its request is still running.
		return true, nil
	}
	defer done()
	rec, found, err := a.load(key)
	if err != nil || !found {
		return found, err
	}
	if rec.Move != nil {
		if isUnfinished, err = a.resume(ctx, &rec, shares); isUnfinished || err != nil {
			return rec.Move != nil, err
		}
	}
	if !rec.hasExpired() {
		return rec.Move != nil, nil
	}
	return false, a.forget(key)
}

// resume finishes the move of rec if its arrival is committed, and otherwise reports whether that is queued. It never
// continues an arrival, which would carry along what has been added to the source since the request.
func (a *Arranger) resume(ctx context.Context, rec *record, shares Shares) (isQueued bool, _ error) {
	open := func(i Identity) (Principal, error) {
		if i.isShare() {
			return shares.Principal(i)
		}
		return ownPrincipal{a.writer, i.Folder}, nil
	}
	from, err := open(rec.Move.From)
	if err != nil {
		return false, err
	}
	to, err := open(rec.Move.To)
	if err != nil {
		return false, err
	}
	if err := a.leave(ctx, rec, from, to); err != nil || rec.Move == nil {
		return false, err
	}
	if rec.Move.To.isShare() {
		return false, nil
	}
	return a.writer.opts.Proposer.HasAppended(rec.Move.To.Folder)
}
