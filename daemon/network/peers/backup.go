package peers

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// backupQuery is the query parameter that asks for objects from the peer's backups instead of its disk.
const backupQuery = "remote"

// MaxBackups limits the number of backups that one node writes.
const MaxBackups = 8

// BackupState describes a backup that a node writes.
type BackupState struct {
	ID    id.Node `json:"id"`
	Name  string  `json:"name"`
	Bytes int64   `json:"bytes,omitempty"`
	// Saved is when metadata was last uploaded. Records is a hash of the part of that metadata
	// that changes without a new revision, such as tags.
	Saved      time.Time `json:"saved,omitzero"`
	Records    id.Digest `json:"records"`
	Collecting bool      `json:"collecting,omitempty"`
	Erasure    Erasure   `json:"erasure,omitzero"`
	// Removable is as in command.Keeper.
	Removable bool `json:"removable,omitempty"`
	// NewestCopy is when the backup last held everything. It is before Saved if that was during a long upload.
	NewestCopy time.Time `json:"newest_copy,omitzero"`
	// Problem is empty while the backup works.
	Problem reason.Code `json:"problem,omitempty"`
}

// Supersession reports that a backup of the cluster is written by a node that has never been a member.
// The record with the highest Version applies. If only Version is set, the report was withdrawn.
type Supersession struct {
	Version uint64  `json:"version"`
	Backup  id.Node `json:"bucket,omitzero"`
	Name    string  `json:"name,omitempty"` // the backup's name
	Writer  id.Node `json:"writer,omitzero"`
}

// backupStates enforces MaxBackups during decoding.
type backupStates []BackupState

// UnmarshalJSON implements json.Unmarshaler.
func (r *backupStates) UnmarshalJSON(b []byte) error {
	var all [MaxBackups]BackupState // further elements are discarded
	err := json.Unmarshal(b, &all)
	*r = append(backupStates(nil), slices.DeleteFunc(all[:], func(s BackupState) bool { return s.ID.IsZero() })...)
	return err
}

// BackupReader is an optional interface of a Backend that writes backups.
type BackupReader interface {
	// ReadBackups is like Objects.Pull for this node's backups. The objects of a backup that fails or
	// stalls count as missing.
	ReadBackups(ctx context.Context, want []Want, got func(i int, data []byte) error) (missing []int, err error)
}

// A Source delivers objects in the way that Objects.Pull does.
type Source[T any] func(ctx context.Context, want []Want, got func(i int, object T) error) (missing []int, err error)

// ReadFirst asks each source in turn for the objects that the earlier ones lack.
func ReadFirst[T any](ctx context.Context, sources []Source[T], want []Want, got func(i int, object T) error) (missing []int, err error) {
	missing = make([]int, len(want))
	for i := range missing {
		missing[i] = i
	}
	for _, read := range sources {
		if len(want) == 0 {
			break
		}
		index, asked := missing, want
		left, err := read(ctx, asked, func(i int, object T) error { return got(index[i], object) })
		if err != nil {
			return nil, err
		}
		missing, want = nil, nil
		for _, i := range left {
			missing = append(missing, index[i])
			want = append(want, asked[i])
		}
	}
	return missing, nil
}

// readBackups reads from this node's backups.
func (o *Objects) readBackups(ctx context.Context, want []Want, got func(int, []byte) error) ([]int, error) {
	if r, ok := o.backend.(BackupReader); ok {
		return r.ReadBackups(ctx, want, got)
	}
	return ReadFirst(ctx, nil, want, got)
}

// backupWriters returns the candidates that write a backup.
func (o *Objects) backupWriters(all []candidate) (out []candidate) {
	for _, c := range all {
		if h, _ := o.presence.Last(c.source.node); len(h.Backups) > 0 {
			out = append(out, candidate{source: c.source})
		}
	}
	return out
}

// sendBackup answers a request from this node's backups. It sends keepalives while they are slow,
// so that the peer does not stop pulling from this node.
func (a *objectResponse) sendBackup(want []Want) error {
	type object struct {
		index int
		data  []byte
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	found := make(chan object)
	sent := make([]bool, len(want))
	reading.Go(func() {
		defer close(found)
		// It fails only when the response is abandoned.
		_, _ = a.objects.readBackups(ctx, want, func(i int, data []byte) error {
			select {
			case found <- object{i, slices.Clone(data)}:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	})
	for more := true; more; {
		var o object
		f := frame{state: frameWait}
		select {
		case o, more = <-found:
			if more {
				f = frame{state: frameRaw, index: o.index}
				sent[o.index] = true
			}
		case <-time.After(turnTimeout):
		}
		if !slices.Contains(sent, false) && o.data == nil {
			break // nothing may follow the last object
		}
		if err := a.write(f, o.data); err != nil {
			return err
		}
		if err := errors.Join(a.out.Flush(), http.NewResponseController(a.body.w).Flush()); err != nil {
			return err
		}
	}
	for i := range want {
		if !sent[i] {
			if err := a.write(frame{state: frameMissing, index: i}, nil); err != nil {
				return err
			}
		}
	}
	return a.out.Flush()
}
