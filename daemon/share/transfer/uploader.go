package transfer

import (
	"bufio"
	"context"
	"errors"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// ContentGone is a refusal code that comes from the Uploader itself, and never from the owner. It means that this
// machine no longer has the content to upload. That happens if a file is changed again before its saved content has
// been copied into a pack.
const ContentGone protocol.Code = "content_gone"

var errCannotResume = errors.New("the owner's machine cannot continue the upload")

// Uploader sends a guest's saves. It is safe for concurrent use.
type Uploader struct {
	Machine *meta.StateMachine
	Chunks  *chunks.Store
}

// Send asks the owner to commit cmd, a save that is queued on this guest. The save is identified by cmd.ID, so sending
// it again does not commit it twice.
//
// Send uploads only the content that the owner lacks, judging by the mirror (the guest's copy of the owner's history).
// The mirror should therefore already include the previous save.
//
// A *protocol.Refusal is final. After any other error, such as ErrNoSpace, Send can be repeated, and continues a large
// upload where it broke off.
func (u *Uploader) Send(ctx context.Context, owner protocol.Owner, cmd command.CommitCmd) (protocol.Receipt, error) {
	s, err := u.prepare(cmd, byReference)
	if err != nil {
		return protocol.Receipt{}, err
	}
	receipt, err := u.send(ctx, owner, s)
	if code := codeIn(err); code == protocol.NotVisible || code == protocol.Invalid {
		if s, err = u.prepare(cmd, asBytes); err != nil {
			return protocol.Receipt{}, err
		}
		receipt, err = u.send(ctx, owner, s)
	}
	switch codeIn(err) {
	case protocol.NoSpace:
		return receipt, ErrNoSpace
	case protocol.Resume:
		return receipt, errCannotResume
	}
	return receipt, err
}

// codeIn returns the code of the refusal in err, or "".
func codeIn(err error) protocol.Code {
	if refusal, ok := errors.AsType[*protocol.Refusal](err); ok {
		return refusal.Code
	}
	return ""
}

// A method says how to send content that, according to the mirror, the owner already has. byReference only names the
// owner's version that has the content.
type method int

const (
	byReference method = iota
	// asBytes uploads the content anyway. It is the fallback for when the owner has pruned or purged a version that
	// the mirror still lists.
	asBytes
)

// outgoing is a save with the files to upload.
type outgoing struct {
	save  protocol.Save
	files []delta
}

// A delta is a file to upload, together with the content of its Change.Source. Chunks that are also in base are sent
// as ranges instead of bytes. base may be zero.
type delta struct{ file, base chunks.File }

func valueOf(e entry.Entry) protocol.Value {
	return protocol.Value{Kind: e.Kind, Parent: e.Parent, Name: e.Name, Size: e.Size, Hash: e.Hash, Target: e.Target, ModTime: e.ModTime}
}

func (u *Uploader) prepare(cmd command.CommitCmd, how method) (_ outgoing, err error) {
	v := u.Machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	folder := v.In(cmd.Folder)
	entries := folder.Entries()
	s := outgoing{save: protocol.Save{ID: cmd.ID()}}
	bases := make(map[entry.ID]bool)
	for _, c := range cmd.Changes {
		change := protocol.Change{Entry: c.ID, Version: c.Version, Base: c.Base, Old: valueOf(c.Old), New: valueOf(c.New)}
		d := delta{file: workspace.FileOf(c.New.Content)}
		switch {
		case c.New.Kind != entry.File:
		case c.New.SameContent(c.Old):
			change.Upload = how == asBytes && !entries.Head(c.ID).IsLive()
		case how == asBytes || c.New.Size == 0:
			change.Upload = true
		default:
			if change.Source, err = mirrorSource(folder, c.New.Hash); err != nil {
				return s, err
			}
			change.Upload = change.Source == protocol.VersionRef{}
		}
		if change.Upload && how == byReference && c.Old.Size > 0 {
			// Look the old content up by its hash instead of using c.Base. The owner's history has no version c.Base
			// if the save that made it was merged with another or changed nothing.
			old, err := versionWith(folder, entries, c.ID, c.Old.Hash)
			if err != nil {
				return s, err
			}
			// The owner lets each entry be the Source of only one upload in a save.
			if old != (protocol.VersionRef{}) && !bases[old.Entry] {
				bases[old.Entry] = true
				change.Source = old
				d.base = workspace.FileOf(c.Old.Content)
			}
		}
		if change.Upload {
			s.files = append(s.files, d)
		}
		s.save.Changes = append(s.save.Changes, change)
	}
	return s, nil
}

// send commits a save, and continues an earlier attempt if the member has kept it.
func (u *Uploader) send(ctx context.Context, owner protocol.Owner, s outgoing) (protocol.Receipt, error) {
	receipt, err := u.sendFrom(ctx, owner, s, 0)
	refusal, refused := errors.AsType[*protocol.Refusal](err)
	if !refused || refusal.Code != protocol.Resume {
		return receipt, err
	}
	receipt, err = u.sendFrom(ctx, owner, s, max(0, refusal.Offset))
	switch codeIn(err) {
	case "", protocol.NoSpace, ContentGone:
		return receipt, err
	}
	// The resumed upload was refused. The bytes that the member kept from the earlier attempt may not match this
	// attempt's encoding, so send everything once more from the start.
	return u.sendFrom(ctx, owner, s, 0)
}

func (u *Uploader) sendFrom(ctx context.Context, owner protocol.Owner, s outgoing, offset int64) (protocol.Receipt, error) {
	s.save.Offset = offset
	var receipt protocol.Receipt
	err := u.stream(ctx, s.files, offset, func(content io.Reader) (err error) {
		receipt, err = owner.Commit(ctx, s.save, content)
		return err
	})
	return receipt, err
}

// stream runs call with a reader of the encoded files, leaving out the first offset bytes. If call fails because the
// files cannot be read on this machine, the error is a *protocol.Refusal with the code ContentGone.
func (u *Uploader) stream(ctx context.Context, files []delta, offset int64, call func(content io.Reader) error) error {
	writing, stop := context.WithCancel(ctx)
	defer stop()
	content, pipe := io.Pipe()
	gone := make(chan bool, 1)
	go func() {
		err := u.write(writing, pipe, files, offset)
		unreadable := errors.Is(err, chunks.ErrMissing) || errors.Is(err, chunks.ErrCorrupt)
		gone <- unreadable && writing.Err() == nil
		pipe.CloseWithError(err)
	}()
	err := call(content)
	stop()
	_ = content.Close()
	if <-gone && err != nil && codeIn(err) == "" {
		return refuse(ContentGone)
	}
	return err
}

// write writes the content of a save, from offset on.
func (u *Uploader) write(ctx context.Context, w io.Writer, files []delta, offset int64) error {
	buffered := bufio.NewWriterSize(w, 64<<10)
	e := encoder{store: u.Chunks, reader: u.Chunks.Reader(), out: skipper{w: buffered, skip: offset}}
	defer e.reader.Close()
	e.files = protocol.NewFileWriter(&e.out)
	for _, d := range files {
		if err := e.encode(ctx, d); err != nil {
			return err
		}
	}
	return buffered.Flush()
}

// An encoder writes files from a guest's store.
type encoder struct {
	store  *chunks.Store
	reader *chunks.Reader
	out    skipper
	files  *protocol.FileWriter
	buf    []byte
}

func (e *encoder) encode(ctx context.Context, d delta) error {
	offsets := make(map[id.Digest]int64)
	for row, err := range e.store.Rows(ctx, d.base, nil) {
		if err != nil {
			break // Chunks of the base that could not be listed are sent as bytes.
		}
		offsets[row.ID] = row.Offset
	}
	// The owner refuses a file whose ranges add up to more than the size of its base; see protocol.Segment.
	allowance := d.base.Size
	for row, err := range e.store.Rows(ctx, d.file, nil) {
		if err != nil {
			return err
		}
		offset, inBase := offsets[row.ID]
		if length := int64(row.Len); inBase && length <= allowance {
			allowance -= length
			err = e.files.Range(offset, length)
		} else {
			err = e.writeChunk(ctx, row)
		}
		if err != nil {
			return err
		}
	}
	return e.files.End()
}

func (e *encoder) writeChunk(ctx context.Context, row chunks.Row) (err error) {
	if cap(e.buf) < row.Len {
		e.buf = make([]byte, 2*row.Len)
	}
	data := e.buf[:row.Len]
	// When an upload is resumed, a chunk that falls entirely within the skipped bytes need not be read, because only
	// its length matters. headers is an upper bound on the segment headers written for one chunk.
	const headers = 1 << 10
	if skipped := e.out.skip >= int64(row.Len+headers); !skipped {
		if data, err = e.reader.Get(ctx, row.ID, chunks.Chunk, e.buf); err != nil {
			return err
		}
	}
	_, err = e.files.Write(data)
	return err
}

// A skipper discards the first bytes that are written to it.
type skipper struct {
	w    io.Writer
	skip int64
}

func (s *skipper) Write(p []byte) (int, error) {
	skipped := int(min(s.skip, int64(len(p))))
	s.skip -= int64(skipped)
	n, err := s.w.Write(p[skipped:])
	return skipped + n, err
}
