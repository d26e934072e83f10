package dav

import (
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// This file has what Nextcloud's desktop apps need in order to keep their files when the server has been restored.
// Package appgate explains it.

const (
	// seenCookie names the history that an app has been shown. It gives no access.
	seenCookie = "lockstep_seen"
	// seenSeconds is its lifetime. The client keeps only cookies that have one when it quits.
	seenSeconds = 400 * 24 * 60 * 60
)

// engineOf returns the part of a desktop app that has sent a request, or "" for any other client. On a Mac both can have
// the same User-Agent, but only the File Provider marks its WebDAV requests as calls of Nextcloud's API.
func engineOf(r *http.Request) appgate.Engine {
	agent := r.UserAgent()
	isDesktop := strings.Contains(agent, "mirall/") // That is the client's own name for itself.
	isMacKit := isDesktop && strings.Contains(agent, "Macintosh") && r.Header.Get("OCS-APIRequest") != ""
	switch {
	case isMacKit, strings.HasPrefix(agent, "Nextcloud-macOS/"):
		return appgate.FileProvider
	case isDesktop:
		return appgate.Classic
	}
	return ""
}

// runForDesktop calls run, after checking what a desktop app has seen. For other clients it only calls run.
func (c *call) runForDesktop(run func() error) error {
	engine := engineOf(c.r)
	if engine == "" || !c.isNextcloud() {
		return run()
	}
	var returned string
	if cookie, err := c.r.Cookie(seenCookie); err == nil {
		returned = cookie.Value
	}
	visit, err := c.files.AdmitDesktop(engine, returned)
	if err != nil {
		return err
	}
	c.w = &cookieWriter{ResponseWriter: c.w, visit: visit}
	if engine != appgate.Classic {
		return run()
	}
	c.desktop = visit
	err = run()
	// The answer has been decided. If the local store fails, the machine reports that by itself.
	switch subject, mayBeLost := c.pathAtStake(); {
	case mayBeLost && err == nil:
		_ = visit.NoteSuccess(subject)
	case mayBeLost && c.mayPass(err):
		_ = visit.NoteFailure(subject)
	}
	return err
}

// pathAtStake returns the path that the desktop client would later delete from its disk if the request failed.
func (c *call) pathAtStake() (_ id.Path, ok bool) {
	if strings.HasPrefix(c.root, uploadsRoot) { // Not every chunk says which file it is for.
		return id.Path(uploadsRoot + c.path.First()), c.r.Method != "PROPFIND"
	}
	isNewFile := c.r.Method == http.MethodPut && c.r.Header.Get("If-Match") == ""
	return c.path, isNewFile || c.r.Method == "MKCOL" || c.isSyncListing
}

// mayPass reports whether a failure may be due to the moment, or to a limit or a right that a restore has brought back.
// A suspended folder gets a new fingerprint by itself when it is resumed.
func (c *call) mayPass(err error) bool {
	if errors.Is(err, access.ErrSuspended) {
		return false
	}
	status, _ := describe(c.files.Explain(err))
	isReadOnly := errors.Is(err, errReadOnlyIn) || hasCode(err, reason.DriveReadOnly.Code())
	isBusy := status == http.StatusTooManyRequests || status == http.StatusLocked
	isDamaged := errors.Is(err, errBadBody) || errors.Is(err, errDamaged)
	return status >= http.StatusInternalServerError || isReadOnly || isBusy || isDamaged
}

// cookieWriter adds the cookie to an answer at the last moment, when the request's own change is in history.
type cookieWriter struct {
	http.ResponseWriter
	visit   *appgate.Visit
	isBegun bool
}

func (w *cookieWriter) WriteHeader(status int) {
	w.begin()
	w.ResponseWriter.WriteHeader(status)
}

func (w *cookieWriter) Write(p []byte) (int, error) {
	w.begin()
	return w.ResponseWriter.Write(p)
}

func (w *cookieWriter) begin() {
	if w.isBegun {
		return
	}
	w.isBegun = true
	value, err := w.visit.Cookie()
	if err != nil {
		panic(http.ErrAbortHandler) // The client must not see more than its cookie says.
	}
	http.SetCookie(w, &http.Cookie{Name: seenCookie, Value: value, Path: "/", MaxAge: seenSeconds, HttpOnly: true})
}

var (
	etagProperty        = xml.Name{Space: davNamespace, Local: "getetag"}
	fingerprintProperty = xml.Name{Space: ownCloudNamespace, Local: "data-fingerprint"}
)

// beginListing notes whether a directory is listed for a sync. The first such listing asks for the fingerprint.
func (c *call) beginListing(q query) error {
	c.isSyncListing = c.desktop != nil && !q.all && slices.Contains(q.names, etagProperty)
	if c.isSyncListing && slices.Contains(q.names, fingerprintProperty) {
		return c.desktop.BeginSync(c.path)
	}
	return nil
}

// endListing fails if the listing that has just been read must not be completed.
func (c *call) endListing() error {
	if !c.isSyncListing {
		return nil
	}
	return c.desktop.EndListing()
}

// echoedDirectory returns the directory that the desktop client believes to be at the request's path, where nothing is.
// The result is nil if there is none.
func (c *call) echoedDirectory() (*api.DriveEntry, error) {
	if c.desktop == nil {
		return nil, nil
	}
	dir, err := c.files.EchoedDirectory(c.path)
	if dir != nil {
		dir.ID = c.standInID()
	}
	return dir, err
}

// answerEchoedDirectory answers a MKCOL that is an echo, and reports whether it is one. A file that does have to be
// saved in that directory makes it by itself; see create.
func (c *call) answerEchoedDirectory() (bool, error) {
	if c.desktop == nil {
		return false, nil
	}
	if target, err := c.find(c.path); err != nil || target != nil {
		return false, err
	}
	dir, err := c.echoedDirectory()
	if err != nil || dir == nil {
		return false, err
	}
	if err := c.desktop.NoteEcho(c.path); err != nil {
		return false, err
	}
	c.identify(*dir)
	c.answerWritten(nil)
	return true, nil
}

// standInID returns the ID of something that is not stored at the request's path. With the ID of a real entry, the client
// would see a rename.
func (c *call) standInID() string {
	sum := id.Sum([]byte(c.path))
	return hex.EncodeToString(sum[:16])
}

// conflictedCopy matches a name that the desktop client gives to its own version of a file. The mark precedes the last
// dot, even if that is inside the mark of one of Lockstep's own conflicts.
var conflictedCopy = regexp.MustCompile(`^(.+) \(conflicted copy [^()]*\)(.*)$`)

// originalOf returns the file of which p is a conflicted copy, or else p.
func originalOf(p id.Path) id.Path {
	if parts := conflictedCopy.FindStringSubmatch(p.Base()); parts != nil {
		return p.Dir().Join(parts[1] + parts[2])
	}
	return p
}

// saveNew saves a file that the desktop client has and the server lacks, unless that is an echo. A conflicted copy
// is saved at the path of its original, where it becomes one of Lockstep's own conflicts. In both cases the client is told
// that its path was saved, and removes that in its next sync.
//
// Storing a copy under the client's name would not do. Two computers of one person can choose the same name, and the
// second then never finishes a sync.
func (c *call) saveNew(data io.Reader, size int64) error {
	original := originalOf(c.path)
	upload, err := c.files.Sift(original, data, size)
	defer upload.Close()
	if err != nil {
		return err
	}
	if upload.IsEcho {
		if err := c.desktop.NoteEcho(c.path); err != nil {
			return err
		}
		c.answerSaved(api.DriveEntry{ID: c.standInID(), DriveContent: api.DriveContent{Hash: upload.Hash}}, nil)
		return nil
	}
	if err := c.checkWritable(); err != nil {
		return err
	}
	occupant, err := c.find(original)
	if err != nil {
		return err
	}
	if original == c.path || occupant == nil {
		return c.save(nil, upload.Data, size)
	}
	saved, err := c.store(original, nil, upload.Data, size)
	if err != nil {
		return err
	}
	saved.ID = c.standInID()
	c.answerSaved(saved, nil)
	return nil
}
