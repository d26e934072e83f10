package link

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"html/template"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/bytesize"
)

var (
	//go:embed page.html
	pageSource string
	//go:embed page.css
	style string
)

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"style": func() template.CSS { return template.CSS(style) },
		"size":  bytesize.Format[int64],
		"date":  func(t time.Time) string { return t.UTC().Format("2 Jan 2006") },
		"time":  func(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04 UTC") },
	}).Parse(pageSource))
})

// pagePolicy allows no script or style but our own, and lets no text become markup, because a device keeps its
// secret in this origin. 'self' covers only the static files: no shared file has the type of a script or a style.
var pagePolicy = "default-src 'none'; img-src 'self' data:; media-src 'self'; connect-src 'self'; frame-src 'self'; " +
	"worker-src 'none'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; " +
	"style-src 'self' " + hashSource(style) + "; script-src 'self'"

func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// frame is what all pages have.
type frame struct {
	Title string
	// Parents lead from the link's root to the directory that contains this page's entry.
	Parents []crumb
	Expires time.Time
	// Site is the relative URL of the directory with the static files. It ends in a slash.
	Site string
}

type crumb struct{ Name, URL string }

// frame describes the entry that the request is for.
func (v *visit) frame() frame {
	f := frame{Title: display(v.name()), Expires: v.link.Share().Expires}
	f.Site = strings.Repeat("../", strings.Count(v.r.URL.EscapedPath(), "/")-1)
	if v.path == "" {
		return f
	}
	components := strings.Split(string(v.path), "/")
	names := append([]string{v.link.Title()}, components[:len(components)-1]...)
	levels := len(components) - 1
	if v.slash {
		levels++
	}
	for i, name := range names {
		f.Parents = append(f.Parents, crumb{display(name), "./" + strings.Repeat("../", levels-i)})
	}
	return f
}

func writePage(w http.ResponseWriter, status int, name string, data any) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", pagePolicy)
	w.WriteHeader(status)
	_ = templates().ExecuteTemplate(w, name, data) // fails only if the visitor is gone
}

// display replaces the characters of a name that are invalid, or that can disguise it by reordering it.
func display(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			return utf8.RuneError
		}
		return r
	}, name)
}

// problem is a failure in words that a visitor may read.
type problem struct {
	status      int
	title, text string
}

var (
	unknownLink = &problem{http.StatusNotFound, "This link does not work", "Check that you have the whole address, or ask for a new link."}
	endedLink   = &problem{http.StatusGone, "This link has ended", "It has expired or was withdrawn. Ask the person who sent it for a new one."}
	pausedLink  = &problem{http.StatusGone, "This link is paused", "Ask the person who sent it to resume it. Then open it again."}
	goneInbox   = &problem{http.StatusGone, "This link no longer works", "The folder that received its files has been deleted. Ask for a new link."}
	missingFile = &problem{http.StatusNotFound, "There is no such file", "It may have been moved or deleted."}
	wrongMethod = &problem{http.StatusMethodNotAllowed, "That is not possible", "This link does not allow it."}
	tooManyZips = &problem{http.StatusServiceUnavailable, "Too many downloads", "Try again in a few minutes, or download single files."}
	zipTooLarge = &problem{http.StatusUnprocessableEntity, "Too many files for one zip", "Download the folders inside it one by one."}
	noFiles     = &problem{http.StatusBadRequest, "Nothing was sent", "Choose at least one file."}
	tooManySent = &problem{http.StatusRequestEntityTooLarge, "Too many files", "There were too many files. Send the others separately."}
	interrupted = &problem{http.StatusBadRequest, "The upload was interrupted", "The upload was interrupted. Try again."}
)

func (p *problem) Error() string { return p.title }

func (p *problem) write(w http.ResponseWriter) {
	writePage(w, p.status, "problem", struct {
		frame
		Text string
	}{frame{Title: p.title}, p.text})
}
