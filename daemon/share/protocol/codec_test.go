package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

var (
	sampleTime     = time.Date(2026, 3, 4, 5, 6, 7, 8, time.UTC)
	sampleContacts = []Contact{{Key: id.Node{1}, Addresses: []string{"192.0.2.1:7417", "nas.example:7417"}}}
	sampleToken    = Token{Secret: Secret{2}, Folder: "photos", Owner: "nas", Write: true, Members: sampleContacts}
	sampleRef      = VersionRef{Entry: entry.ID{3}, Version: entry.VersionID{4}}
	sampleGrant    = Grant{
		Folder: "photos", Guest: "friend", Owner: "nas", Write: true, Expires: sampleTime, Quota: 1 << 40, Used: 5, Members: sampleContacts,
	}
	sampleValue = Value{
		Kind: entry.File, Parent: entry.ID{5}, Name: "caf\xe9", Size: 6, Hash: id.Digest{7}, Tree: id.Digest{8},
		Target: "t", Executable: true, ModTime: entry.Time{Seconds: -9, Nanos: 10},
	}
	sampleSave = Save{ID: [16]byte{11}, Offset: 29, Changes: []Change{{
		Entry: entry.ID{12}, Version: entry.VersionID{13}, Base: entry.VersionID{14}, Old: sampleValue, New: sampleValue,
		Upload: true, Source: sampleRef,
	}}}
	sampleItems = []Item{
		{Grant: &sampleGrant},
		{Batch: &Batch{
			Page: 1, More: true, After: Cursor{15, [8]byte{16}}, Cursor: Cursor{17, [8]byte{18}},
			Author: id.Node{19}, AuthorName: "nas", Time: sampleTime,
			Versions: []Version{{
				Entry: entry.ID{20}, Version: entry.VersionID{21}, State: entry.Live, Value: sampleValue,
				Redirect: entry.ID{22}, CopyOf: entry.ID{23}, Saved: entry.Time{Seconds: 24}, Purged: true,
			}},
		}},
		{Purged: []VersionRef{sampleRef}},
		{Conflicts: &Conflicts{Open: []Conflict{{Entry: entry.ID{25}, Copy: entry.ID{26}, Kind: "edit/edit", Base: entry.VersionID{27}}}}},
		{Conflicts: &Conflicts{}},
		{CaughtUp: &CaughtUp{Current: true}},
		{CaughtUp: &CaughtUp{}},
	}
)

type sample struct {
	kind    kind
	message any // a pointer
}

func samples() []sample {
	return []sample{
		{kindAccept, &acceptRequest{Secret{2}}},
		{kindFollow, &followRequest{Cursor{15, [8]byte{16}}}},
		{kindRead, &readRequest{[]Part{{Of: sampleRef, Offset: 1 << 33, Node: true, Depth: 2}}}},
		{kindCommit, &sampleSave},
		{kindResult, &result{}},
		{kindResult, &result{Refusal: &Refusal{Code: Forbidden, Path: "a/b", Offset: 30}}},
		{kindResult, &result{Unavailable: true}},
		{kindResult, &result{Grant: &sampleGrant}},
		{kindResult, &result{Receipt: &Receipt{Revision: 28}}},
		{kindGrant, sampleItems[0].Grant},
		{kindBatch, sampleItems[1].Batch},
		{kindPurged, &purgedList{sampleItems[2].Purged}},
		{kindConflicts, sampleItems[3].Conflicts},
		{kindCaughtUp, sampleItems[5].CaughtUp},
		{kindTell, &tellRequest{Left}},
		{kindProve, &proveRequest{Secret{31}.proof(challengeDomain, id.Node{32}, id.Node{33})}},
		{kindResult, &result{Proof: new(Secret{31}.proof(answerDomain, id.Node{32}, id.Node{33}))}},
		{kindGrant, &Grant{Recognition: &Secret{31}}},
		{kindRecall, &recallRequest{Cursor{15, [8]byte{16}}}},
		{kindWanted, &Wanted{Of: sampleRef, Size: 34, Hash: id.Digest{35}, Tree: id.Digest{36}}},
		{kindSupply, &supplyRequest{sampleRef}},
	}
}

// frame returns an uncompressed frame.
func frame(k kind, payload []byte) []byte {
	return append(header{kind: k, sent: len(payload), size: len(payload)}.appendTo(nil), payload...)
}

func TestGoldenFrames(t *testing.T) {
	t.Parallel()
	var lines []string
	for _, s := range samples() {
		lines = append(lines, hex.EncodeToString(frame(s.kind, encode(s.message))))
	}
	for i, line := range golden.Lines(t, "frames.golden", lines) {
		b, _ := hex.DecodeString(line)
		want := samples()[i].message
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
		if err := decode(b[headerSize:], got, MaxList); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

// A field without a tag would put its Go name on the wire. The names of entry.Time are part of version 1.
func TestEveryFieldHasATag(t *testing.T) {
	t.Parallel()
	var check func(reflect.Type)
	check = func(typ reflect.Type) {
		if typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			check(typ.Elem())
		}
		if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[time.Time]() || typ == reflect.TypeFor[entry.Time]() {
			return
		}
		for field := range typ.Fields() {
			if field.Tag.Get("codec") == "" {
				t.Errorf("%v.%s has no tag", typ, field.Name)
			}
			check(field.Type)
		}
	}
	for _, s := range samples() {
		check(reflect.TypeOf(s.message))
	}
}

func TestUnknownFieldsAreIgnored(t *testing.T) {
	t.Parallel()
	later := encode(map[string]any{"current": true, "later": map[string]any{"list": []int{1, 2}}})
	item, err := decodeItem(kindCaughtUp, later)
	if err != nil || !item.CaughtUp.Current {
		t.Errorf("got %+v, %v", item.CaughtUp, err)
	}
}

func TestBombsAreRefused(t *testing.T) {
	t.Parallel()
	changes := []byte("\x81\xa7changes")
	for name, b := range map[string][]byte{
		"declared list":   slices.Concat(changes, []byte{0xdd, 0x7f, 0xff, 0xff, 0xff}),
		"declared string": slices.Concat(changes, []byte{0xdb, 0x7f, 0xff, 0xff, 0xff}),
		"empty changes":   slices.Concat(changes, []byte{0xdc, 0xff, 0xff}, bytes.Repeat([]byte{0x80}, 0xffff)),
		"nested unknown":  slices.Concat([]byte("\x81\xa1x"), bytes.Repeat([]byte{0x91}, 1<<20), []byte{0}),
		"trailing bytes":  {0x80, 0},
		"nothing":         {},
	} {
		if err := decode(b, new(Save), MaxList); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
	if _, err := decodeHeader([headerSize]byte(header{kind: kindAccept, sent: 1, size: 2}.appendTo(nil))); !errors.Is(err, ErrMalformed) {
		t.Errorf("a compressed invitation: got %v, want ErrMalformed", err)
	}
	packed, _ := chunks.Compress(make([]byte, 1<<20))
	for _, size := range []int{1000, 2 << 20} {
		if err := unpackPayload(make([]byte, size), packed); !errors.Is(err, ErrMalformed) {
			t.Errorf("a MiB that claims %d bytes: got %v, want ErrMalformed", size, err)
		}
	}
}

func TestOwnersTextIsMadeSafe(t *testing.T) {
	t.Parallel()
	const escape = "\x1b[2J"
	hostile := Grant{Folder: "../" + escape, Guest: escape, Owner: escape, Members: []Contact{
		{Key: id.Node{1}, Addresses: []string{escape + ":1", "192.0.2.1:1"}},
	}}
	item, err := decodeItem(encodeItem(Item{Grant: &hostile}))
	if text := fmt.Sprint(item.Grant); err != nil || strings.ContainsAny(text, "\x1b/") {
		t.Errorf("got %q, %v", text, err)
	}
	_, err = decodeResult(encode(result{Refusal: &Refusal{Code: escape}}))
	if !errors.Is(err, ErrMalformed) || strings.Contains(err.Error(), escape) {
		t.Errorf("got %q", err)
	}
}

func TestGoldenToken(t *testing.T) {
	t.Parallel()
	text := golden.Lines(t, "token.golden", []string{sampleToken.String()})[0]
	if got, err := ParseToken(" " + text + "\n"); err != nil || !reflect.DeepEqual(got, sampleToken) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for at := range text {
		mistyped := []byte(text)
		mistyped[at] ^= 1
		for _, bad := range []string{text[:at], string(mistyped)} {
			if _, err := ParseToken(bad); !errors.Is(err, ErrBadToken) {
				t.Errorf("%q: got %v, want ErrBadToken", bad, err)
			}
		}
	}
}

func TestTokensAreNotConfused(t *testing.T) {
	t.Parallel()
	joining := join.Token{Cluster: id.Cluster{1}, Inviter: id.Node{1}, Addresses: []string{"192.0.2.1:1"}}
	if _, err := ParseToken(joining.String()); !errors.Is(err, ErrJoinToken) {
		t.Errorf("got %v, want ErrJoinToken", err)
	}
	if _, err := join.ParseToken(sampleToken.String()); !errors.Is(err, join.ErrShareToken) {
		t.Errorf("got %v, want ErrShareToken", err)
	}
}

func FuzzToken(f *testing.F) {
	f.Add([]byte(sampleToken.String()))
	f.Add(encode(sampleToken))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = ParseToken(string(b))
		token, err := decodeToken(b)
		if err != nil {
			return
		}
		if again, err := decodeToken(encode(token)); err != nil || !reflect.DeepEqual(again, token) {
			t.Errorf("got %+v, %v; want %+v", again, err, token)
		}
	})
}

func FuzzFrame(f *testing.F) {
	for _, s := range samples() {
		payload := encode(s.message)
		f.Add(frame(s.kind, payload))
		if packed, ok := chunks.Compress(payload); ok {
			f.Add(append(header{kind: s.kind, sent: len(packed), size: len(payload)}.appendTo(nil), packed...))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < headerSize {
			return
		}
		h, err := decodeHeader([headerSize]byte(b))
		if err != nil {
			return
		}
		payload := b[headerSize:]
		if out := make([]byte, min(h.size, 1<<16)); h.sent < h.size && unpackPayload(out, payload) == nil {
			payload = out
		}
		_, _ = decodeResult(payload)
		for _, request := range []any{new(acceptRequest), new(followRequest), new(readRequest), new(tellRequest), new(Save)} {
			_ = decode(payload, request, MaxList)
		}
		item, err := decodeItem(h.kind, payload)
		if err == nil && item.Grant != nil && id.CheckName(item.Grant.Folder) != nil {
			t.Errorf("accepted the folder name %q", item.Grant.Folder)
		}
	})
}
