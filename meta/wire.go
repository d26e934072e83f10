package meta

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// The wire structs define the msgpack encoding of commands. Never reuse a tag or change its
// meaning. A new tag requires a new RulesVersion. Make it omitempty, so that old data keeps its encoding.

// commandVersion is the first byte of an encoded command; its kind is the second.
const commandVersion = 2

type wireEntry struct {
	Kind     uint8  `codec:"k,omitempty"`
	Mode     uint32 `codec:"m,omitempty"`
	MTime    int64  `codec:"t,omitempty"`
	Size     int64  `codec:"z,omitempty"`
	Content  []byte `codec:"c,omitempty"`
	Manifest []byte `codec:"n,omitempty"`
	Target   []byte `codec:"l,omitempty"`
}

type wireCommit struct {
	Folder  []byte `codec:"f"`
	Origin  uint8  `codec:"o"`
	Message []byte `codec:"m,omitempty"`
	Changes []byte `codec:"c"` // see history.AppendChange
	Acked   uint64 `codec:"a,omitempty"`
	Undoes  uint64 `codec:"u,omitempty"`

	KeepLastEdit bool `codec:"k,omitempty"`

	Portable   bool   `codec:"p,omitempty"`
	Author     []byte `codec:"w,omitempty"`
	Signature  []byte `codec:"s,omitempty"`
	AuthorName string `codec:"n,omitempty"`
}

type wireRollback struct {
	Folder     []byte   `codec:"f"`
	Path       []byte   `codec:"p,omitempty"`
	Target     uint64   `codec:"t,omitempty"`
	TargetHash []byte   `codec:"h,omitempty"`
	Message    []byte   `codec:"m,omitempty"`
	Undelete   [][]byte `codec:"u,omitempty"`
	Reopen     bool     `codec:"r,omitempty"`
}

type wireResolve struct {
	Folder   []byte    `codec:"f"`
	Conflict uint64    `codec:"n"`
	Keep     uint8     `codec:"k"`
	Revision uint64    `codec:"r,omitempty"`
	Hash     []byte    `codec:"h,omitempty"`
	Entry    wireEntry `codec:"e"`
	Message  []byte    `codec:"m,omitempty"`
}

type wireFolderCmd struct {
	Op        uint8             `codec:"o"`
	ID        []byte            `codec:"i"`
	Name      string            `codec:"n,omitempty"`
	Options   map[string]string `codec:"p,omitempty"`
	RemovedAt int64             `codec:"r,omitempty"`
}

type wireNode struct {
	ID         []byte `codec:"i"`
	Name       string `codec:"n,omitempty"`
	Address    string `codec:"a,omitempty"`
	Role       uint8  `codec:"r,omitempty"`
	AdmittedBy []byte `codec:"b,omitempty"`
	Signature  []byte `codec:"s,omitempty"`
	Added      int64  `codec:"t,omitempty"`
}

type wireNodeCmd struct {
	Op     uint8    `codec:"o"`
	Record wireNode `codec:"r"`
	Invite []byte   `codec:"i,omitempty"`
	Old    []byte   `codec:"w,omitempty"`
	Limit  uint64   `codec:"l,omitempty"`
}

type wireInviteCmd struct {
	Op      uint8  `codec:"o"`
	Hash    []byte `codec:"h"`
	Role    uint8  `codec:"r,omitempty"`
	Expires int64  `codec:"e,omitempty"`
}

// reservedValue fills a field of the cluster's command and row. It has no meaning, but is part of the
// stored format.
const reservedValue = 1

type wireClusterCmd struct {
	ID       []byte   `codec:"i"`
	First    wireNode `codec:"f"`
	Reserved uint32   `codec:"l,omitempty"`
}

type wireTag struct {
	Folder   []byte `codec:"f"`
	Name     string `codec:"n"`
	Revision uint64 `codec:"r,omitempty"`
	Remove   bool   `codec:"d,omitempty"`
}

type wireRange struct {
	First uint64 `codec:"a"`
	Last  uint64 `codec:"b"`
}

type wirePrune struct {
	Folder  []byte      `codec:"f"`
	Drop    []wireRange `codec:"d,omitempty"`
	Policy  string      `codec:"p,omitempty"`
	Later   bool        `codec:"l,omitempty"`
	Until   uint64      `codec:"u,omitempty"`
	UntilID []byte      `codec:"n,omitempty"`
}

type wireRecover struct {
	Recoveries uint64 `codec:"n"`
}

type wireEmpty struct{}

// fixed is the set of array types that are encoded as byte strings.
type fixed interface {
	[8]byte | id.Digest | id.Node | id.Folder | id.Cluster | id.Session | entry.ID | CommitID | ShareID | [16]byte
}

// putFixed returns a as a slice. It returns nil for the zero value so that omitempty applies.
func putFixed[T fixed](a T) []byte {
	var zero T
	if a == zero {
		return nil
	}
	out := make([]byte, len(a))
	for i := range len(a) {
		out[i] = a[i]
	}
	return out
}

// getFixed is the inverse of putFixed. b must be empty or have exactly the length of T.
func getFixed[T fixed](b []byte) (a T, err error) {
	if len(b) == 0 {
		return a, nil
	}
	if len(b) != len(a) {
		return a, fmt.Errorf("%w: invalid length %d for %T", ErrCorrupt, len(b), a)
	}
	for i := range len(a) {
		a[i] = b[i]
	}
	return a, nil
}

// nanos returns t in Unix nanoseconds, mapping the zero time to 0.
func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func fromNanos(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(0, n).UTC()
}

// bytesOrNil returns s as a byte slice, or nil if s is empty.
func bytesOrNil[S ~string](s S) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}
