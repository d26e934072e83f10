package protocol

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// Limits on the length of lists in version 1 of the protocol. The other end rejects a message that exceeds them.
const (
	// MaxList limits each list in a Save or an Item.
	MaxList = 20000
	// MaxContacts limits the members in a Grant or Token. Further ones are dropped.
	MaxContacts = 32
	// maxShortList limits the lists of other messages, including the parts in one request.
	maxShortList = 1024
)

// ErrMalformed means that the other end has broken the protocol. The error's text never quotes the untrusted message,
// so it is safe to log and show.
var ErrMalformed = errors.New("malformed message")

// The payloads of requests. A commit request has no type here, because its payload is a Save.
type (
	acceptRequest struct {
		Secret Secret `codec:"secret"`
	}
	followRequest struct {
		After Cursor `codec:"after,omitempty"`
	}
	readRequest struct {
		Parts []Part `codec:"parts,omitempty"`
	}
)

// purgedList is the payload for Item.Purged.
type purgedList struct {
	Versions []VersionRef `codec:"versions,omitempty"`
}

// result is the payload of the frame that ends a call. It is zero if the call succeeded and has nothing to return, as
// after a read.
type result struct {
	Refusal *Refusal `codec:"refusal,omitempty"`
	// Unavailable is set for every temporary failure. The member does not tell the guest the cause.
	Unavailable bool     `codec:"unavailable,omitempty"`
	Grant       *Grant   `codec:"grant,omitempty"`
	Receipt     *Receipt `codec:"receipt,omitempty"`
	Proof       *Proof   `codec:"proof,omitempty"`
}

// handle encodes structs as maps with sorted keys, and ignores unknown keys.
var handle = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.Canonical = true
	h.WriteExt = true // distinguishes strings from bytes, and selects the standard timestamps
	h.ErrorIfNoArrayExpand = true
	// Let the decoder allocate each list in one step, because growing it piecemeal would take quadratic time. This is
	// safe because wire.Prescan has already checked the declared lengths.
	h.MaxInitLen = maxSave
	h.MaxDepth = 16
	return h
}()

// encode returns the msgpack form of a message of this package.
func encode(message any) []byte {
	var b []byte
	codec.NewEncoderBytes(&b, handle).MustEncode(message) // cannot panic: all fields of the messages can be encoded
	return b
}

// decode fills message from all of b, in which no list may be longer than maxList. The result does not alias b.
func decode(b []byte, message any, maxList int) (err error) {
	malformed := fmt.Errorf("%w: %T", ErrMalformed, message)
	if wire.Prescan(b, maxList) != nil {
		return malformed
	}
	defer func() {
		if recover() != nil { // the codec panics on some malformed input
			err = malformed
		}
	}()
	d := codec.NewDecoderBytes(b, handle)
	if d.Decode(message) != nil || d.NumBytesRead() != len(b) {
		return malformed
	}
	return nil
}

// encodeItem returns the frame that carries item.
func encodeItem(item Item) (kind, []byte) {
	switch {
	case item.Grant != nil:
		return kindGrant, encode(item.Grant)
	case item.Batch != nil:
		return kindBatch, encode(item.Batch)
	case item.Conflicts != nil:
		return kindConflicts, encode(item.Conflicts)
	case item.Wanted != nil:
		return kindWanted, encode(item.Wanted)
	case item.CaughtUp != nil:
		return kindCaughtUp, encode(item.CaughtUp)
	}
	return kindPurged, encode(purgedList{item.Purged})
}

// decodeItem is the inverse of encodeItem.
func decodeItem(k kind, b []byte) (Item, error) {
	switch k {
	case kindGrant:
		var grant Grant
		err := decode(b, &grant, maxShortList)
		return Item{Grant: safeGrant(grant)}, err
	case kindBatch:
		var batch Batch
		err := decode(b, &batch, MaxList)
		return Item{Batch: &batch}, err
	case kindConflicts:
		var conflicts Conflicts
		err := decode(b, &conflicts, MaxList)
		return Item{Conflicts: &conflicts}, err
	case kindWanted:
		var wanted Wanted
		err := decode(b, &wanted, maxShortList)
		return Item{Wanted: &wanted}, err
	case kindCaughtUp:
		var caughtUp CaughtUp
		err := decode(b, &caughtUp, maxShortList)
		return Item{CaughtUp: &caughtUp}, err
	case kindPurged:
		purged := purgedList{Versions: []VersionRef{}}
		err := decode(b, &purged, MaxList)
		return Item{Purged: purged.Versions}, err
	}
	return Item{}, unexpected(k)
}

// failure converts err into the result to send to a guest. Only a *Refusal is passed on. Any other error becomes
// Unavailable, because its text could reveal details of the owner's machine.
func failure(err error) result {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return result{Refusal: refusal}
	}
	return result{Unavailable: true}
}

var validCode = regexp.MustCompile(`^[a-z0-9_]{1,40}$`)

// decodeResult returns the result of a successful call, or the error that the call ended with.
func decodeResult(b []byte) (result, error) {
	var r result
	if err := decode(b, &r, maxShortList); err != nil {
		return result{}, err
	}
	switch {
	case r.Refusal != nil && !validCode.MatchString(string(r.Refusal.Code)):
		return result{}, fmt.Errorf("%w: code of a refusal", ErrMalformed)
	case r.Refusal != nil:
		if id.Path(r.Refusal.Path).Check() != nil {
			r.Refusal.Path = ""
		}
		return result{}, r.Refusal
	case r.Unavailable:
		return result{}, ErrUnavailable
	case r.Grant != nil:
		r.Grant = safeGrant(*r.Grant)
	}
	return r, nil
}

// safeGrant returns g with names and addresses that are safe to store and show.
func safeGrant(g Grant) *Grant {
	g.Folder = safeName(g.Folder)
	g.Guest = safeName(g.Guest)
	g.Owner = safeName(g.Owner)
	g.Quota = max(g.Quota, 0)
	g.Used = max(g.Used, 0)
	g.Members = safeContacts(g.Members)
	if !g.Expires.IsZero() {
		g.Expires = entry.TimeOf(g.Expires).Time().UTC() // JSON cannot encode every year
	}
	return &g
}

func safeName(name string) string {
	if id.CheckName(name) == nil {
		return name
	}
	return id.MakeName(name, "unnamed")
}

// safeContacts returns the contacts that can be dialed, within the limits.
func safeContacts(contacts []Contact) []Contact {
	var safe []Contact
	for _, c := range contacts {
		addresses := slices.DeleteFunc(slices.Clone(c.Addresses), func(a string) bool { return addrbook.Check(a) != nil })
		if c.Key.IsZero() || len(addresses) == 0 || len(safe) == MaxContacts {
			continue
		}
		c.Addresses = addresses[:min(len(addresses), addrbook.MaxAddresses)]
		safe = append(safe, c)
	}
	return safe
}
