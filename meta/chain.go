package meta

import (
	"encoding/binary"
	"fmt"
	"iter"
	"sync"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Domain separators for the hash chain. Nodes compare these hashes to verify that their
// histories match, so the hashed encoding must never change. Integers are big-endian, and
// strings have a four-byte length prefix.
const (
	effectsDomain = "lockstep effects v2\x00"
	recordsDomain = "lockstep records v2\x00"
	commitDomain  = "lockstep commit v1\x00"
)

// hashers reuses hashers, which take 10 KB each.
var hashers = sync.Pool{New: func() any { return blake3.New() }}

// effectsHash returns Commit.Effects and the number of versions, which must be in ID order.
func effectsHash(records iter.Seq[history.Record]) (sum id.Digest, count uint64) {
	h := hashers.Get().(*blake3.Hasher)
	defer hashers.Put(h)
	h.Reset()
	b := append(make([]byte, 0, 256), effectsDomain...)
	_, _ = h.Write(b)
	for x := range records {
		b = x.Append(append(b[:0], x.ID[:]...))
		_, _ = h.Write(b)
		count++
	}
	return id.Digest(h.Sum(b[:0])), count
}

// recordsOf yields the stored versions of revision r in ID order.
func recordsOf(t *history.Tree, r id.Revision) iter.Seq[history.Record] {
	return func(yield func(history.Record) bool) {
		t.Between(r, r)(func(p Position) bool { return yield(t.Get(p)) })
	}
}

func appendText[S ~string](b []byte, s S) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// chainHash returns the hash of c given the previous revision's hash, which is zero for
// revision 1.
func chainHash(previous id.Digest, c Commit) id.Digest {
	b := append([]byte(commitDomain), previous[:]...)
	b = append(b, c.Folder[:]...)
	b = appendUint64(b, uint64(c.Revision))
	b = appendUint64(b, uint64(wire.Nanos(c.Time)))
	b = append(b, c.Node[:]...)
	b = appendUint64(b, uint64(c.Sequence))
	b = append(b, byte(c.Origin))
	b = appendText(b, c.Message)
	b = appendUint64(b, uint64(c.Target))
	b = appendUint64(b, c.Changes+c.DirTimes)
	b = append(b, c.Effects[:]...)
	b = append(b, c.Records[:]...)
	if !c.Carrier.IsZero() {
		b = append(b, c.Carrier[:]...)
	}
	return id.Sum(append(b, c.Move.Bytes()...))
}

// recordsHash extends the running digest of conflict records with a new or updated record.
func recordsHash(previous id.Digest, x Conflict) id.Digest {
	b := append([]byte(recordsDomain), previous[:]...)
	b = appendUint64(b, x.Number)
	b = append(append(b, x.ID[:]...), x.CopyID[:]...)
	b = append(b, byte(x.Kind), byte(x.State))
	for _, r := range []id.Revision{x.Base, x.Winner, x.Loser, x.ResolvedAt, x.frozenAt} {
		b = appendUint64(b, uint64(r))
	}
	for _, n := range []id.Node{x.WinnerNode, x.LoserNode, x.ResolvedBy} {
		b = append(b, n[:]...)
	}
	b = appendUint64(b, uint64(wire.Nanos(x.Time)))
	b = appendText(b, x.Resolution)
	if x.Hidden {
		b = append(b, 1)
	}
	return id.Sum(b)
}

// ChainCheck is the result of verifying one revision.
type ChainCheck struct {
	Revision id.Revision
	// Fault describes the problem, or is empty if the revision is intact.
	Fault string
	// HeaderOnly is true if only the header could be verified because some of the revision's
	// versions have been pruned.
	HeaderOnly bool
}

// CheckChain recomputes the folder's hash chain from revision from to the head and calls fn
// with the result for each revision.
func (v *FolderView) CheckChain(from id.Revision, fn func(ChainCheck) error) error {
	head, err := v.head()
	if err != nil {
		return err
	}
	var previous id.Digest
	from = max(from, 1)
	if from > 1 {
		c, ok, err := v.d.commit(v.folder, from-1)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, from-1)
		}
		previous = c.Hash
	}
	for r := from; r <= head; r++ {
		c, ok, err := v.d.commit(v.folder, r)
		if err != nil {
			return err
		}
		out := ChainCheck{Revision: r}
		switch {
		case !ok:
			out.Fault = "its header is missing"
		case chainHash(previous, c) != c.Hash:
			out.Fault = "its header does not match its hash"
		default:
			if out.Fault, out.HeaderOnly, err = v.checkEffects(c); err != nil {
				return err
			}
		}
		previous = c.Hash
		if err := fn(out); err != nil {
			return err
		}
	}
	return nil
}

// checkEffects verifies the versions created by c against c.Effects.
func (v *FolderView) checkEffects(c Commit) (fault string, headerOnly bool, err error) {
	t := v.tree()
	sum, count := effectsHash(recordsOf(t, c.Revision))
	switch err := t.Close(); {
	case err != nil:
		return "", false, err
	case count < c.Changes+c.DirTimes:
		if retained, _, _, err := v.Retained(c.Revision); err != nil || !retained {
			return "", true, err
		}
		return "some of its file versions are missing", false, nil
	case count > c.Changes+c.DirTimes || sum != c.Effects:
		return "its file versions do not match its hash", false, nil
	}
	return "", false, nil
}
