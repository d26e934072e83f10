package meta

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Domain separators for the hash chain. Nodes compare these hashes to verify that their
// histories match, so the hashed encoding must never change. Integers are big-endian, and
// strings have a four-byte length prefix.
const (
	effectsDomain = "lockstep effects v1\x00"
	recordsDomain = "lockstep records v1\x00"
	commitDomain  = "lockstep commit v1\x00"
)

// effectsHasher computes Commit.Effects. Versions must be added in path order.
type effectsHasher struct {
	h     *blake3.Hasher
	buf   []byte
	count uint64
}

// effectsPool reuses hashers, which take 10 KB each.
var effectsPool = sync.Pool{New: func() any { return &effectsHasher{h: blake3.New()} }}

func newEffectsHasher() *effectsHasher {
	e := effectsPool.Get().(*effectsHasher)
	e.h.Reset()
	e.count = 0
	_, _ = e.h.Write([]byte(effectsDomain))
	return e
}

func appendText[S ~string](b []byte, s S) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// Version flags as hashed. The values differ from the flags in a version row.
const (
	hashMoved  = 1
	hashUnseen = 2
	hashCopied = 4
)

// add hashes one version. The flags are included because they affect how later conflicts are
// resolved. A hidden version is hashed with kind Absent and the remaining fields of Lost.
func (e *effectsHasher) add(v *version) {
	h := v.storedEntry()
	b := appendText(e.buf[:0], v.Path)
	b = append(b, byte(v.Entry.Kind))
	b = binary.BigEndian.AppendUint32(b, h.Mode)
	b = appendUint64(b, uint64(h.MTime))
	b = appendUint64(b, uint64(h.Size))
	b = append(b, h.Content[:]...)
	b = append(b, h.Manifest[:]...)
	b = appendText(b, h.Target)
	b = appendText(b, v.From)
	b = appendText(b, v.movedTo())
	var flags byte
	if v.moved {
		flags |= hashMoved
	}
	if v.unseen {
		flags |= hashUnseen
	}
	if v.copied {
		flags |= hashCopied
	}
	e.buf = append(b, flags)
	e.count++
	_, _ = e.h.Write(e.buf)
}

// sum returns the digest and the number of versions. e must not be used afterwards.
func (e *effectsHasher) sum() (sum id.Digest, count uint64) {
	e.buf = e.h.Sum(e.buf[:0])
	sum, count = id.Digest(e.buf), e.count
	effectsPool.Put(e)
	return sum, count
}

// chainHash returns the hash of c given the previous revision's hash, which is zero for
// revision 1.
func chainHash(previous id.Digest, c Commit) id.Digest {
	b := append([]byte(commitDomain), previous[:]...)
	b = append(b, c.Folder[:]...)
	b = appendUint64(b, uint64(c.Revision))
	b = appendUint64(b, uint64(nanos(c.Time)))
	b = append(b, c.Node[:]...)
	b = appendUint64(b, uint64(c.Sequence))
	b = append(b, byte(c.Origin))
	b = appendText(b, c.Message)
	b = appendUint64(b, uint64(c.Target))
	b = appendUint64(b, c.Changes)
	b = append(b, c.Effects[:]...)
	b = append(b, c.Records[:]...)
	return id.Sum(b)
}

// recordsHash extends the running digest of conflict records with a new or updated record.
func recordsHash(previous id.Digest, x Conflict) id.Digest {
	b := append([]byte(recordsDomain), previous[:]...)
	b = appendUint64(b, x.Number)
	b = appendText(b, x.Path)
	b = appendText(b, x.CopyPath)
	b = append(b, byte(x.Kind), byte(x.State))
	for _, r := range []id.Revision{x.Base, x.Winner, x.Loser, x.ResolvedAt} {
		b = appendUint64(b, uint64(r))
	}
	for _, n := range []id.Node{x.WinnerNode, x.LoserNode, x.ResolvedBy} {
		b = append(b, n[:]...)
	}
	b = appendUint64(b, uint64(nanos(x.Time)))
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
func (v *View) CheckChain(f id.Folder, from id.Revision, fn func(ChainCheck) error) error {
	head, err := v.head(f)
	if err != nil {
		return err
	}
	var previous id.Digest
	if from = max(from, 1); from > 1 {
		c, ok, err := v.d.commit(f, from-1)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, from-1)
		}
		previous = c.Hash
	}
	for r := from; r <= head; r++ {
		c, ok, err := v.d.commit(f, r)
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
func (v *View) checkEffects(c Commit) (fault string, headerOnly bool, err error) {
	e := newEffectsHasher()
	err = v.d.changes(c.Folder, c.Revision, func(x version) error {
		e.add(&x)
		return nil
	})
	sum, count := e.sum()
	switch {
	case err != nil:
		return "", false, err
	case count < c.Changes:
		if retained, _, _, err := v.Retained(c.Folder, c.Revision); err != nil || !retained {
			return "", true, err
		}
		return "some of its file versions are missing", false, nil
	case count > c.Changes || sum != c.Effects:
		return "its file versions do not match its hash", false, nil
	}
	return "", false, nil
}
