package transfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// deepFile stores a tree of three levels with tiny chunks, which real content would need gigabytes for.
func deepFile(t *testing.T, store *chunks.Store) (chunks.File, []byte) {
	var content []byte
	var build func(level byte) (id.Digest, int)
	build = func(level byte) (id.Digest, int) {
		node := []byte{1, level}
		start := len(content)
		for range 3 {
			if level > 0 {
				child, size := build(level - 1)
				node = binary.LittleEndian.AppendUint64(append(node, child[:]...), uint64(size))
				continue
			}
			chunk := fmt.Appendf(nil, "chunk at %d;", len(content))
			d := id.Sum(chunk)
			check(t, store.Put(t.Context(), chunks.Chunk, d, chunk))
			node = binary.LittleEndian.AppendUint32(append(node, d[:]...), uint32(len(chunk)))
			content = append(content, chunk...)
		}
		ids, err := store.PutNodes(t.Context(), [][]byte{node})
		check(t, err)
		return ids[0], len(content) - start
	}
	root, size := build(2)
	return chunks.File{Size: int64(size), Content: id.Sum(content), Manifest: root}, content
}

func TestGuestReadsWhatAnyMemberHas(t *testing.T) {
	w := newWorld(t)
	want := map[id.Path][]byte{"small": []byte("small"), "large": random(1, 1<<20), "elsewhere": random(2, 1<<20)}
	deep, content := deepFile(t, w.other.store)
	want["deep"] = content
	w.member.edit(func(e *pathedit.Editor) {
		put("small", ingest(t, w.member.Chunks, want["small"]))(e)
		put("large", ingest(t, w.member.Chunks, want["large"]))(e)
		put("elsewhere", ingest(t, w.other.store, want["elsewhere"]))(e)
		put("deep", deep)(e)
		put("lost", chunks.File{Size: 4, Content: id.Sum([]byte("lost"))})(e)
	})
	w.grant(0)
	for path, data := range want {
		w.other.pulls.Store(0)
		if got, err := w.download(path); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: read %d of %d bytes: %v", path, len(got), len(data), err)
		}
		if pulls := w.other.pulls.Load(); path == "elsewhere" && pulls > 3 {
			t.Errorf("the member has pulled %d times for one file", pulls)
		}
	}
	if _, err := w.download("lost"); !errors.Is(err, chunks.ErrMissing) {
		t.Errorf("reading lost content: %v", err)
	}
}

func TestGuestReadsOnlyTheChunksThatItLacks(t *testing.T) {
	w := newWorld(t)
	data := random(1, 2<<20)
	ingest(t, w.guest.Chunks, data)
	data = slices.Insert(data, 1<<20, 'x')
	w.member.edit(put("file", ingest(t, w.member.Chunks, data)))
	w.grant(0)
	got, err := w.download("file")
	if err != nil || !bytes.Equal(got, data) || w.read.Load() > 512<<10 {
		t.Errorf("received %d bytes for a small edit: %v", w.read.Load(), err)
	}
}

// Repairs know only the IDs of what is lost.
func TestGuestFindsObjectsInItsHistory(t *testing.T) {
	w := newWorld(t)
	deep, _ := deepFile(t, w.member.Chunks)
	w.member.edit(put("deep", deep))
	w.grant(0)
	_, err := w.download("deep")
	check(t, err)
	want := []fetch.Want{{Kind: chunks.Chunk, ID: id.Digest{1}}, {Kind: chunks.Node, ID: deep.Manifest}}
	for row, err := range w.guest.Chunks.Rows(t.Context(), deep, nil) {
		check(t, err)
		want = append(want, fetch.Want{Kind: chunks.Chunk, ID: row.ID})
	}
	missing, err := w.puller.Pull(t.Context(), id.Folder{}, nil, want, func(int, []byte) error { return nil })
	if err != nil || !slices.Equal(missing, []int{0}) {
		t.Errorf("missing: %v, %v", missing, err)
	}
}

func TestGuestCannotReadThePastOrWhatIsPurged(t *testing.T) {
	w := newWorld(t)
	write := func(path id.Path, text string) meta.Version {
		w.member.edit(put(path, ingest(t, w.member.Chunks, []byte(text))))
		return w.member.at(path)
	}
	replaced := write("file", "secret 1")
	deleted := write("deleted", "secret 2")
	w.member.edit(func(e *pathedit.Editor) { e.Remove("deleted") })
	visible := refOf(write("file", "visible"))
	w.grant(0)
	purged := write("purged", "secret 3")
	write("purged", "other")
	w.member.do(id.Folder{}, command.PurgeCmd{
		Folder: w.member.Folder, Path: "purged", Versions: []meta.Position{{Revision: purged.Revision, ID: purged.ID}},
	})

	parts := []protocol.Part{
		{Of: visible},
		{Of: refOf(replaced)}, {Of: refOf(deleted)}, {Of: refOf(w.member.at("deleted"))}, {Of: refOf(purged)}, {},
		{Of: visible, Offset: 1}, {Of: visible, Offset: -1}, {Of: visible, Offset: math.MaxInt64},
		{Of: visible, Node: true}, {Of: visible, Node: true, Depth: -1}, {Of: visible, Node: true, Depth: math.MaxInt},
	}
	var got []string
	check(t, w.Read(t.Context(), parts, func(i int, data []byte) error {
		got = append(got, fmt.Sprintf("%d %s", i, data))
		return nil
	}))
	if !slices.Equal(got, []string{"0 visible"}) {
		t.Errorf("the guest has read %q", got)
	}
}

func TestGuestRejectsWrongContent(t *testing.T) {
	w := newWorld(t)
	file := ingest(t, w.member.Chunks, []byte("content"))
	w.member.edit(put("file", file))
	w.grant(0)
	short := []fetch.Want{{Kind: chunks.Chunk, ID: file.Content, Len: 3, File: file}}
	missing, err := w.puller.Pull(t.Context(), id.Folder{}, nil, short, func(int, []byte) error { return io.ErrShortWrite })
	if err != nil || len(missing) != 1 {
		t.Errorf("a chunk that is longer than its tree says: %v, %v", missing, err)
	}
	w.tamper = bytes.ToUpper
	if got, err := w.download("file"); !errors.Is(err, chunks.ErrMissing) {
		t.Errorf("read %q: %v", got, err)
	}
}

func TestPackedChunksAreNotCompressedAgain(t *testing.T) {
	w := newWorld(t)
	text := bytes.Repeat([]byte("text "), 1000)
	file := ingest(t, w.member.Chunks, text)
	w.member.edit(put("file", file))
	w.grant(0)
	var got []byte
	err := w.source.ReadCompressed(t.Context(), w.share(), []protocol.Part{{Of: refOf(w.member.at("file"))}}, func(_ int, data []byte, size int) (err error) {
		got, err = chunks.Decode(chunks.Chunk, file.Content, data, true, size, nil)
		return err
	})
	if err != nil || !bytes.Equal(got, text) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}

// A guest gives up a read at the first wrong part, so a member must never send one.
func TestMemberLeavesOutADamagedChunk(t *testing.T) {
	w := newWorld(t)
	noise := random(1, 100)
	contents := [][]byte{noise, append(bytes.Repeat([]byte("compressed "), 500), noise...), []byte("intact")}
	var parts []protocol.Part
	w.grant(0)
	for i, data := range contents {
		path := id.Path(fmt.Sprint(i))
		w.member.edit(put(path, ingest(t, w.member.Chunks, data)))
		parts = append(parts, protocol.Part{Of: refOf(w.member.at(path))})
	}
	check(t, filepath.WalkDir(w.member.Home.PacksDir(), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		check(t, err)
		return os.WriteFile(path, bytes.ReplaceAll(data, noise[40:48], []byte("damaged!")), 0o600)
	}))
	var got []int
	err := w.source.ReadCompressed(t.Context(), w.share(), parts, func(i int, _ []byte, _ int) error {
		got = append(got, i)
		return nil
	})
	if err != nil || !slices.Equal(got, []int{2}) {
		t.Errorf("the member has sent the parts %v: %v", got, err)
	}
}

func TestGuestReadsThroughNodesThatItDoesNotStore(t *testing.T) {
	w := newWorld(t)
	file, content := deepFile(t, w.member.Chunks)
	w.member.edit(put("deep", file))
	w.grant(0)
	w.follow()
	pull := func(ctx context.Context, want fetch.Want) (content []byte, err error) {
		want.File = file
		_, err = w.puller.Pull(ctx, w.guest.Folder, nil, []fetch.Want{want}, func(_ int, data []byte) error {
			content = slices.Clone(data)
			return nil
		})
		return content, err
	}
	last, err := fetch.NewTrees(pull).Descend(t.Context(), file, file.Size-1, fetch.ChunkDepth)
	check(t, err)
	got, err := pull(t.Context(), last)
	if err != nil || !bytes.Equal(got, content[last.Offset:]) {
		t.Errorf("the last chunk is %q: %v", got, err)
	}
}
