package dav

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// maxDroppedBytes limits the metadata that is read only to be dropped.
const maxDroppedBytes = 32 << 20

// mayDrop reports whether a file at the request's path may be accepted without being stored, if the folder ignores it
// or the login may not create it. macOS, Windows and Office give up a whole copy or an edit if they cannot write their
// own metadata. An app's file is never dropped, because the app would delete its own copy once a listing lacks it.
func (c *call) mayDrop() bool { return !c.files.IsApp() && ignore.IsDesktopMetadata(c.path) }

func (c *call) put() error {
	if c.r.Header.Get("Content-Range") != "" {
		return errPartialPut
	}
	var err error
	if c.verifier, err = newVerifier(c.r.Header); err != nil {
		return err
	}
	if c.r.ContentLength == 0 { // Nothing reads such a body.
		if err := c.verifier.check(); err != nil {
			return err
		}
	}
	atEnd := func() error {
		if err := c.verifier.check(); err != nil {
			return err
		}
		return c.checkMatchAgain()
	}
	body := &upload{body: io.TeeReader(c.r.Body, c.verifier), atEnd: atEnd}
	err = c.receive(body, c.r.ContentLength)
	if body.failure != nil {
		return body.failure
	}
	return err
}

// receive gives the request's path the content data, whose size is -1 if it is not known.
func (c *call) receive(data io.Reader, size int64) error {
	if c.desktop != nil {
		target, err := c.find(c.path)
		if err != nil {
			return err
		}
		isFree := target == nil || target.Kind == api.DriveDirectory
		mayBeUnseen := c.desktop.SyncView().OmitsDisputed // The file may be in a directory that the sync was not shown.
		isNew := isFree || mayBeUnseen
		if isNew && c.r.Header.Get("If-Match") == "" {
			return c.saveNew(data, size)
		}
	}
	return c.write(func(target *api.DriveEntry) error { return c.save(target, data, size) })
}

// save is receive for a client that may write. target is what the path has now.
func (c *call) save(target *api.DriveEntry, data io.Reader, size int64) error {
	if target != nil && target.Kind == api.DriveDirectory {
		return errExists
	}
	if err := c.checkConditions(target, c.path); err != nil {
		return err
	}
	saved, err := c.store(c.path, target, data, size)
	mayNotCreate := target == nil && access.IsProtected(err)
	isUnwanted := mayNotCreate || hasCode(err, reason.DriveIgnored.Code())
	if isUnwanted && c.mayDrop() {
		return c.dropUpload()
	}
	if err != nil {
		return err
	}
	c.answerSaved(saved, target)
	return nil
}

// store commits the data of an upload at path. base is what the client has seen there.
func (c *call) store(path id.Path, base *api.DriveEntry, data io.Reader, size int64) (none api.DriveEntry, _ error) {
	// With Base, an edit that someone else makes during the upload becomes a conflict and is kept.
	change := api.DriveChange{Action: api.DriveSave, Path: api.RawPath(path), Base: base, Size: size}
	if base == nil {
		change.Base = &api.DriveEntry{} // So is a file that someone else creates.
	}
	change.Exclusive = c.r.Header.Get("If-None-Match") == "*" && path == c.path
	if text := c.r.Header.Get("X-OC-Mtime"); text != "" {
		var ok bool
		if change.ModTime, ok = parseUnixTime(text); !ok {
			return none, errBadHeader
		}
	}
	saved, err := c.create(change, data)
	switch {
	case hasCode(err, reason.DriveExists.Code()) && change.Exclusive:
		return none, errPrecondition
	case isMissing(err):
		return none, errNoParent
	case err == nil && c.files.IsApp():
		c.keepMetadata(path, saved)
	}
	return saved, err
}

// keepMetadata stores the checksum and the creation time that an app has sent with a file. That file is saved, so a
// failure or a time that makes no sense is no reason to refuse it. If the local store fails, the machine reports that.
func (c *call) keepMetadata(path id.Path, saved api.DriveEntry) {
	if sum, ok := c.verifier.checksum(); ok {
		_ = c.files.SetChecksum(path, saved, sum)
	}
	if created, ok := parseUnixTime(c.r.Header.Get("X-OC-Ctime")); ok {
		properties := c.files.Properties(path, saved)
		properties.Created = created.Unix()
		_ = c.files.SetProperties(path, saved, properties)
	}
}

func (c *call) answerSaved(saved api.DriveEntry, replaced *api.DriveEntry) {
	c.setETag(c.w.Header(), saved)
	c.identify(saved)
	if c.r.Header.Get("X-OC-Mtime") != "" {
		c.w.Header().Set("X-OC-Mtime", "accepted")
	}
	c.answerWritten(replaced)
}

// setETag names the version of a file. The app for macOS reads only the second header.
func (c *call) setETag(h http.Header, file api.DriveEntry) {
	h.Set("ETag", etag(file))
	if c.isNextcloud() {
		h.Set("OC-ETag", etag(file))
	}
}

// identify tells an app the ID of what it has just written.
func (c *call) identify(written api.DriveEntry) {
	if c.isNextcloud() {
		c.w.Header().Set("OC-FileId", c.describer.idOf(c.path, written))
	}
}

func (c *call) dropUpload() error {
	if _, err := io.Copy(io.Discard, io.LimitReader(c.r.Body, maxDroppedBytes)); err != nil {
		return errBadBody
	}
	c.answerWritten(nil)
	return nil
}

func (c *call) answerWritten(replaced *api.DriveEntry) {
	if replaced == nil {
		c.w.WriteHeader(http.StatusCreated)
	} else {
		c.w.WriteHeader(http.StatusNoContent)
	}
}

// upload is the body of a PUT. It ends only if it is complete and atEnd agrees. net/http returns
// io.EOF together with the last bytes of a body of known length, so those are withheld otherwise.
type upload struct {
	body    io.Reader
	atEnd   func() error
	failure error
}

func (u *upload) Read(p []byte) (int, error) {
	n, err := u.body.Read(p)
	if errors.Is(err, io.EOF) {
		u.failure = u.atEnd()
	} else if err != nil {
		u.failure = errBadBody
	}
	if u.failure != nil {
		return 0, u.failure
	}
	return n, err
}

// parseUnixTime reads seconds since 1970, and drops a fraction.
func parseUnixTime(text string) (time.Time, bool) {
	whole, _, _ := strings.Cut(text, ".")
	seconds, err := strconv.ParseInt(whole, 10, 34) // until 2242, which nanoseconds can express
	if err != nil {
		return time.Time{}, false
	}
	return time.Unix(seconds, 0), true
}

func (c *call) mkcol(target *api.DriveEntry) error {
	if n, _ := c.r.Body.Read(make([]byte, 1)); n > 0 {
		return errMkcolBody
	}
	if target != nil {
		return errExists
	}
	if err := c.checkConditions(target, c.path); err != nil {
		return err
	}
	change := api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(c.path)}
	made, err := c.create(change, http.NoBody)
	if hasCode(err, reason.DriveExists.Code()) {
		return errExists
	}
	if isMissing(err) {
		return errNoParent
	}
	if err != nil {
		return err
	}
	c.identify(made)
	c.answerWritten(nil)
	return nil
}

// create makes a change that puts something at change.Path. For Nextcloud's desktop client, it first makes the
// directories above that path. When someone deletes a directory, that client may keep it for the sake of its conflict
// copies. It then sends new files there without making the directory again, and would be refused forever.
func (c *call) create(change api.DriveChange, data io.Reader) (api.DriveEntry, error) {
	if c.desktop != nil {
		if err := c.makeDirectories(id.Path(change.Path).Dir()); err != nil {
			return api.DriveEntry{}, err
		}
	}
	return c.files.Change(c.r.Context(), change, data)
}

// makeDirectories makes dir and each of its parents, unless something is there already.
func (c *call) makeDirectories(dir id.Path) error {
	if dir == "" {
		return nil
	}
	existing, err := c.find(dir)
	if err != nil || existing != nil {
		return err
	}
	return drive.MakeDirectories(dir, c.change)
}

func (c *call) change(change api.DriveChange) error {
	_, err := c.files.Change(c.r.Context(), change, http.NoBody)
	return err
}

func (c *call) remove(target *api.DriveEntry) error {
	if c.path == "" {
		return errRoot
	}
	if target == nil {
		return c.answerMissing()
	}
	if err := c.checkConditions(target, c.path); err != nil {
		return err
	}
	if err := c.change(api.DriveChange{Action: api.DriveRemove, Path: api.RawPath(c.path), Base: target, Recursive: true}); err != nil {
		return err
	}
	c.locks.dropWithin(c.path)
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// answerMissing lets a file manager delete or move the metadata that was dropped when it wrote it.
func (c *call) answerMissing() error {
	if !c.mayDrop() {
		return errNotFound
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *call) copyOrMove(source *api.DriveEntry) error {
	destination, err := c.resolve(c.r.Header.Get("Destination"))
	if err != nil {
		return err
	}
	if source == nil {
		return c.answerMissing()
	}
	if destination.Within(c.path) || c.path.Within(destination) {
		return errOverlap
	}
	change, err := c.planTransfer(*source, destination)
	if err != nil {
		return err
	}
	changed := []id.Path{destination}
	if change.Action == api.DriveRename {
		changed = append(changed, c.path)
	}
	if err := c.checkConditions(source, changed...); err != nil {
		return err
	}
	replaced, err := c.find(destination)
	if err != nil {
		return err
	}
	_, err = c.create(change, http.NoBody)
	if hasCode(err, reason.DriveExists.Code()) {
		return errPrecondition
	}
	if isMissing(err) {
		return errNoParent
	}
	if err != nil {
		return err
	}
	if change.Action == api.DriveRename {
		c.locks.dropWithin(c.path)
	}
	c.answerWritten(replaced)
	return nil
}

// planTransfer returns the one change that the headers of a COPY or MOVE ask for.
func (c *call) planTransfer(source api.DriveEntry, destination id.Path) (api.DriveChange, error) {
	change := api.DriveChange{Action: api.DriveCopy, From: api.RawPath(c.path), Path: api.RawPath(destination), Recursive: true}
	if c.r.Method == "MOVE" {
		change.Action = api.DriveRename
	}
	switch strings.ToUpper(c.r.Header.Get("Overwrite")) {
	case "", "T":
	case "F":
		change.Exclusive = true
	default:
		return change, errBadHeader
	}
	depth := c.depth()
	if source.Kind != api.DriveDirectory || depth == depthInfinity {
		return change, nil
	}
	if depth == "0" && change.Action == api.DriveCopy {
		return api.DriveChange{Action: api.DriveMakeDirectory, Path: change.Path}, nil
	}
	return change, errBadHeader
}

const depthInfinity = "infinity"

func (c *call) depth() string {
	if depth := c.r.Header.Get("Depth"); depth != "" {
		return strings.ToLower(depth)
	}
	return depthInfinity
}
