package format1

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// queued is a proposal in the old queue.
type queued struct {
	lane     id.Folder
	sequence id.Sequence
	body     []byte
}

// The kinds of commands that a daemon queues by itself.
const (
	kindSession = 1
	kindCommit  = 2
	kindNode    = 6
	kindPrune   = 11
	kindFeature = 12
)

// pathCommit is a commit of format 1.
type pathCommit struct {
	Origin  command.Origin `codec:"o"`
	Message []byte         `codec:"m"`
	Changes []pathChange   `codec:"c"`
	// Seen is the newest revision of which the author's disk had every path, or 0.
	Seen id.Revision `codec:"r"`
}

// The values of pathChange.Op.
const (
	opPut    = 1
	opDelete = 2
	opMove   = 3
)

// pathChange changes one path. Each sees the effects of those before it in its commit.
type pathChange struct {
	Op   uint8  `codec:"o"`
	Path []byte `codec:"p"`
	From []byte `codec:"f"`
	// The base is the author's own proposal with the sequence number Own, or else Revision. Both are 0 for a new path.
	Own      id.Sequence `codec:"s"`
	Revision id.Revision `codec:"r"`
	// Mask is not 0 in a deletion that spares what is below the path.
	Mask uint8 `codec:"x"`

	Kind     entry.Kind `codec:"k"`
	Mode     uint32     `codec:"m"`
	MTime    int64      `codec:"t"`
	Size     int64      `codec:"z"`
	Content  []byte     `codec:"c"`
	Manifest []byte     `codec:"n"`
	Target   []byte     `codec:"l"`
}

func (x pathChange) value() entry.Entry {
	e := entry.Entry{
		Kind:       x.Kind,
		Content:    entry.Content{Size: x.Size, Target: string(x.Target)},
		Attributes: entry.Attributes{Mode: x.Mode, ModTime: filetime.Unix(0, x.MTime)},
	}
	copy(e.Hash[:], x.Content)
	copy(e.Manifest[:], x.Manifest)
	return e
}

// decodeProposal returns the kind of a queued command, and the command if it is a commit. A proposal is a hash, a
// version and a flag for zstd. Then follow, possibly compressed, another version, the kind and a MessagePack map.
func decodeProposal(b []byte) (kind byte, commit pathCommit, err error) {
	const hashLen, maxCommand = len(id.Digest{}), 64 << 20
	if len(b) < hashLen+2 || id.Digest(b) != id.Sum(b[hashLen:]) {
		return 0, commit, meta.ErrCorrupt
	}
	raw := b[hashLen+2:]
	if isCompressed := b[hashLen+1] != 0; isCompressed {
		decoder, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxCommand))
		if err != nil {
			return 0, commit, err
		}
		defer decoder.Close()
		if raw, err = decoder.DecodeAll(raw, nil); err != nil {
			return 0, commit, err
		}
	}
	if len(raw) < 2 {
		return 0, commit, meta.ErrCorrupt
	}
	if raw[1] == kindCommit {
		err = codec.NewDecoder(bytes.NewReader(raw[2:]), msgpack).Decode(&commit)
	}
	return raw[1], commit, err
}

// commitQueue makes the queued saves of the node self the newest revisions of its converted history. If the node goes
// first, the cluster continues from them. Otherwise the rejoin proposes them again, like any commits of a fork.
//
// It returns the files that the saves have left in each folder. The views of those disks are closed.
func commitQueue(m *converted, self id.Node, queue []queued) (map[id.Folder]*disk, error) {
	view := m.machine.View()
	defer view.Close()
	disks := map[id.Folder]*disk{}
	for _, q := range queue {
		applied, err := m.lastApplied(self, q.lane)
		if err != nil {
			return nil, err
		}
		if q.sequence <= applied {
			continue
		}
		kind, commit, err := decodeProposal(q.body)
		if err != nil {
			return nil, fmt.Errorf("read a queued change: %w", err)
		}
		switch kind {
		case kindCommit:
		case kindSession, kindNode, kindPrune, kindFeature: // The daemon proposes these again if they are needed.
			continue
		default:
			return nil, &NotReadyError{"a command is waiting for the other machines"}
		}
		if disks[q.lane] == nil {
			if disks[q.lane], err = openDisk(view.In(q.lane)); err != nil {
				return nil, err
			}
		}
		changes, err := disks[q.lane].convert(commit)
		if err != nil {
			return nil, fmt.Errorf("convert a queued change: %w", err)
		}
		cmd := command.CommitCmd{Folder: q.lane, Origin: commit.Origin, Message: string(commit.Message), Changes: changes}
		if err := m.commit(self, cmd); err != nil {
			return nil, err
		}
	}
	return disks, nil
}

// lastApplied returns the sequence number of the last proposal in a lane that the old metadata has.
func (m *converted) lastApplied(self id.Node, lane id.Folder) (id.Sequence, error) {
	v, found, err := m.old.Get(append(append([]byte{'l'}, self[:]...), lane[:]...))
	if err != nil || !found {
		return 0, err
	}
	r, err := decodeMap(v)
	return id.Sequence(r.number("l")), err
}

// commit applies cmd as the next proposal of the node self.
func (m *converted) commit(self id.Node, cmd command.CommitCmd) error {
	if len(cmd.Changes) == 0 {
		return nil
	}
	view := m.machine.View()
	lane, err := view.Lane(self, cmd.Folder)
	if err := errors.Join(err, view.Close()); err != nil {
		return err
	}
	body, err := command.Encode(cmd)
	if err != nil {
		return &NotReadyError{fmt.Sprintf("a queued change cannot be converted (%v)", err)}
	}
	entries, err := meta.LogEntries(meta.Envelope{Node: self, Session: lane.Session, Lane: cmd.Folder, Sequence: lane.Last + 1}, body, time.Now())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := m.machine.Apply(m.machine.AppliedIndex()+1, e); err != nil {
			return err
		}
	}
	outcome, found := m.machine.Result(m.machine.AppliedIndex())
	if !found || outcome.Kind == meta.Refused {
		return &NotReadyError{fmt.Sprintf("a queued change cannot be converted (%s)", outcome.Reason)}
	}
	return nil
}
