package peers

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func exampleSave(t testing.TB) command.Body {
	t.Helper()
	save, err := command.Encode(command.CommitCmd{Folder: id.Folder{7}, Origin: command.OriginEdit, Portable: true})
	if err != nil {
		t.Fatal(err)
	}
	return save
}

// saveSource is a backend that answers one request.
type saveSource struct {
	Backend
	request SavesRequest
	batch   SaveBatch
}

func (s saveSource) Saves(_ id.Node, r SavesRequest) (SaveBatch, error) {
	if r != s.request {
		return SaveBatch{}, errors.New("another request")
	}
	return s.batch, nil
}

func TestSaves(t *testing.T) {
	t.Parallel()
	request := SavesRequest{Folder: id.Folder{7}, Run: 1, Of: 2, After: 3}
	want := SaveBatch{Saves: []command.Body{exampleSave(t), exampleSave(t)}, Next: 9, Applied: 40, Blocked: true}
	var m members
	a := start(t, &m)
	b := start(t, &m, func(o *Options) { o.Backend = saveSource{o.Backend, request, want} })
	if err := a.Refresh(t.Context(), b.id()); err != nil {
		t.Fatal(err)
	}
	if got, err := a.Saves(t.Context(), b.id(), request); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if _, err := a.Saves(t.Context(), b.id(), SavesRequest{}); !errors.Is(err, ErrStatus) {
		t.Errorf("declined request: %v", err)
	}
}

func TestSaveBatchIsBounded(t *testing.T) {
	t.Parallel()
	saves := slices.Repeat([]command.Body{exampleSave(t)}, MaxSaves+1)
	if _, err := decodeSaveBatch(encodeSaveBatch(SaveBatch{Saves: saves})); err == nil {
		t.Error("accepted too many saves")
	}
	full := encodeSaveBatch(SaveBatch{Saves: saves[1:]})
	if _, err := decodeSaveBatch(full); err != nil {
		t.Errorf("full batch: %v", err)
	}
	if _, err := decodeSaveBatch(full[:len(full)-1]); err == nil {
		t.Error("accepted a truncated save")
	}
}

// FuzzSaves checks that whatever is accepted has exactly one encoding.
func FuzzSaves(f *testing.F) {
	f.Add(encodeSavesRequest(SavesRequest{Folder: id.Folder{7}, Run: 1, Of: 2, After: 3}))
	f.Add(encodeSaveBatch(SaveBatch{Saves: []command.Body{exampleSave(f)}, Next: 9, Applied: 40}))
	f.Add(append(encodeSaveBatch(SaveBatch{Blocked: true}), 0xff, 0xff, 0xff, 0xff))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := decodeSavesRequest(b); err == nil && !bytes.Equal(encodeSavesRequest(r), b) {
			t.Errorf("request %+v has another encoding", r)
		}
		if batch, err := decodeSaveBatch(b); err == nil && !bytes.Equal(encodeSaveBatch(batch), b) {
			t.Errorf("batch %+v has another encoding", batch)
		}
	})
}
