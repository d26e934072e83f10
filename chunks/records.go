package chunks

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// AppendRecord appends a pack record for object d with the given content to b. Store.Import
// accepts the result.
func AppendRecord(b []byte, k Kind, d id.Digest, data []byte) []byte {
	t := batch{buf: b}
	t.add(key{k, d}, data, nil)
	return t.buf
}

// eachRecord verifies the concatenated records in b and calls fn for each.
func eachRecord(b []byte, fn func(k key, r pack.Record, whole []byte) error) (n int, err error) {
	var buf []byte
	for ; len(b) > 0; n++ {
		r, err := pack.ParseRecord(b, maxLen)
		if err != nil || int64(len(b)) < r.Len() {
			return n, fmt.Errorf("object %d: %w: invalid record", n, ErrCorrupt)
		}
		whole := b[:r.Len()]
		b = b[r.Len():]
		k := key{Kind(r.Kind), r.ID}
		payload := whole[pack.RecordHeaderLen:]
		if err := r.CheckPayload(payload); err != nil {
			return n, fmt.Errorf("%s %s: %w: %w", k.kind, k.id.Short(), ErrCorrupt, err)
		}
		data, err := Decode(k.kind, k.id, payload, r.Zstd(), int(r.Raw), buf)
		if err != nil {
			return n, err
		}
		if r.Zstd() { // otherwise data aliases b
			buf = data
		}
		if err := fn(k, r, whole); err != nil {
			return n, err
		}
	}
	return n, nil
}
