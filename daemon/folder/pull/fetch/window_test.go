package fetch

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// shelf is a Puller that has a fixed set of objects.
type shelf map[id.Digest]string

func (s shelf) Pull(_ context.Context, _ id.Folder, _ []id.Node, want []Want, got func(int, []byte) error) ([]int, error) {
	var missing []int
	for i, w := range want {
		data, ok := s[w.ID]
		if !ok {
			missing = append(missing, i)
		} else if err := got(i, []byte(data)); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

func TestWindowCopiesEachObjectOnceAndNamesIncompleteVersions(t *testing.T) {
	t.Parallel()
	local, damaged := Want{ID: id.Digest{1}, Len: 10}, Want{ID: id.Digest{2}, Len: 10}
	remote, lost := Want{ID: id.Digest{3}, Len: 10}, Want{ID: id.Digest{4}, Len: 10}
	var window Window[string]
	for _, object := range []Want{local, remote, lost} {
		window.Add(object, "first")
		window.Add(object, "second")
	}
	window.Add(damaged, "third")
	if !window.IsFull(4, 1000) || !window.IsFull(100, 70) || window.IsFull(5, 71) {
		t.Error("the window should count 4 objects and 70 bytes")
	}

	var copied []string
	to := Destination{
		CopyLocal: func(w Want) error {
			switch w {
			case local:
				copied = append(copied, "local")
				return nil
			case damaged:
				return chunks.ErrCorrupt
			}
			return chunks.ErrMissing
		},
		PutPulled: func(_ Want, data []byte) error {
			copied = append(copied, string(data))
			return nil
		},
	}
	peer := shelf{local.ID: "needless", remote.ID: "remote", damaged.ID: "repaired"}
	missing, err := window.Flush(t.Context(), peer, id.Folder{}, to)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"local", "remote", "repaired"}; !reflect.DeepEqual(copied, want) {
		t.Errorf("copied %q, want %q", copied, want)
	}
	if want := []Missing[string]{{lost, []string{"first", "second"}}}; !reflect.DeepEqual(missing, want) {
		t.Errorf("missing %v, want %v", missing, want)
	}
	if window.IsFull(1, 1) {
		t.Error("the window is not empty")
	}
}

// A full disk must not look like content that nobody has.
func TestWindowReturnsErrorsOfTheDestination(t *testing.T) {
	t.Parallel()
	object := Want{ID: id.Digest{1}}
	for _, localErr := range []error{chunks.ErrNoSpace, chunks.ErrMissing} {
		var window Window[int]
		window.Add(object, 0)
		missing, err := window.Flush(t.Context(), shelf{object.ID: "data"}, id.Folder{}, Destination{
			CopyLocal: func(Want) error { return localErr },
			PutPulled: func(Want, []byte) error { return chunks.ErrNoSpace },
		})
		if !errors.Is(err, chunks.ErrNoSpace) || len(missing) > 0 {
			t.Errorf("got %v and %v", missing, err)
		}
	}
}
