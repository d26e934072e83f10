package link

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/archive"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxFilesPerRequest limits one submission of the form.
const maxFilesPerRequest = 1000

// inboxPage is all that an upload-only link shows. It does not even name the directory.
type inboxPage struct {
	frame
	// Received counts the files of the last submission that were saved, and Problem says why the others were not.
	Received int
	Problem  string
}

func (v *visit) serveInbox(ctx context.Context) error {
	if first, uploadID, _ := strings.Cut(string(v.path), "/"); first == uploadsPath {
		v.shares.Uploads().Serve(v.w, v.r, uploadID, inbox{v})
		return nil
	}
	if v.path != "" {
		return missingFile
	}
	if _, err := v.link.Stat(ctx, ""); err != nil {
		return err
	}
	page := inboxPage{frame: frame{Title: "Send files", Expires: v.link.Share().Expires, Site: v.frame().Site}}
	if v.isRead() {
		page.Received, _ = strconv.Atoi(v.r.URL.Query().Get("received")) // Anything else counts as none.
		writePage(v.w, http.StatusOK, "inbox", page)
		return nil
	}
	if v.r.Method != http.MethodPost {
		v.w.Header().Set("Allow", "GET, HEAD, POST")
		return wrongMethod
	}
	received, err := v.receive(ctx)
	if err == nil {
		v.redirect("./?received=" + strconv.Itoa(received)) // Reloading must not send the files again.
		return nil
	}
	failure := v.explain(err)
	if failure.status == http.StatusGone {
		return failure
	}
	page.Received = received
	page.Problem = failure.text
	writePage(v.w, failure.status, "inbox", page)
	return nil
}

// receive saves each file of the form once it has arrived whole. It passes over a file whose name is refused, and
// stops at any other failure. The form is for curl, and for browsers without script.
func (v *visit) receive(ctx context.Context) (received int, _ error) {
	form, err := v.r.MultipartReader()
	if err != nil {
		return 0, noFiles
	}
	var skipped *problem
	for sent := 0; ; sent++ {
		part, err := form.NextRawPart()
		if err == io.EOF && skipped != nil {
			return received, skipped
		}
		if err == io.EOF && received > 0 { // If the form is cut short, the error only wraps io.EOF.
			return received, nil
		}
		switch {
		case err == io.EOF:
			return 0, noFiles
		case err != nil:
			return received, interrupted
		case part.FileName() == "":
			return received, noFiles
		case sent == maxFilesPerRequest:
			return received, tooManySent
		}
		file := access.Addition{Name: uploadName(part.FileName()), Size: -1}
		err = v.link.Add(ctx, file, wholeFile{part})
		switch {
		case err == nil:
			received++
		case isAboutName(err):
			refusal := *v.explain(err)
			refusal.text = fmt.Sprintf("“%.80s” was not saved. %s", file.Name, refusal.text)
			if skipped != nil {
				refusal.text = skipped.text + " " + refusal.text
			}
			skipped = &refusal
		default:
			return received, err
		}
	}
}

// isAboutName reports whether err refuses a file only for its name.
func isAboutName(err error) bool {
	cause := api.AsError(err).Cause
	return access.IsProtected(err) || cause.Is(reason.DriveInvalidPath) || cause.Is(reason.DriveIgnored)
}

// shortcutName matches the files that Explorer acts on as soon as it shows their directory. For example, it signs in
// to the server that such a file names as the place of its icon.
var shortcutName = regexp.MustCompile(`(?i)\.(lnk|url|scf|library-ms|searchConnector-ms)$`)

// uploadName turns the name that a visitor gave into one that is harmless on every system. The file
// is never hidden, because programs obey hidden files and people overlook them.
func uploadName(given string) string {
	base := given[strings.LastIndexAny(given, `/\`)+1:]
	name := archive.SafeName(display(base))
	if strings.HasPrefix(name, ".") {
		name = "_" + name
	}
	if shortcutName.MatchString(name) {
		name += "_"
	}
	// A visitor cannot be expected to know that "travel-journal" looks like part of a database.
	return meta.HarmlessName(name, entry.File)
}

// wholeFile reports an early end with an error that no reader can take for a short last block.
type wholeFile struct{ part io.Reader }

func (f wholeFile) Read(p []byte) (int, error) {
	n, err := f.part.Read(p)
	if err != nil && err != io.EOF {
		return n, interrupted
	}
	return n, err
}
