package api

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// renderable is a response with text fields that are derived from its reasons.
//
// The Client renders them, so wording and time zone are the client's. The
// Server also fills them in as a fallback for clients that do not know a code,
// such as curl or an older CLI.
type renderable interface{ renderText() }

// setText renders reasons into dst, unless they are absent or unknown.
func setText(dst *string, reasons ...*reason.Reason) {
	if render.Known(reasons...) {
		*dst = render.Text(reasons...)
	}
}

// setMessage is like setText but omits the hint.
func setMessage(dst *string, r *reason.Reason) {
	if render.Known(r) {
		*dst = render.Message(r)
	}
}

func renderPaths(paths []BlockedPath) {
	for i := range paths {
		setText(&paths[i].Reason, paths[i].Cause)
	}
}

func (st *Status) renderText() {
	setText(&st.Node.Notice, st.Node.Reasons...)
	setText(&st.Cluster.Notice, st.Cluster.Reasons...)
	if render.Known(st.NoticeReasons...) {
		st.Notices = make([]string, len(st.NoticeReasons))
		for i, r := range st.NoticeReasons {
			st.Notices[i] = render.Text(r)
		}
	}
	for i := range st.Folders {
		f := &st.Folders[i]
		setText(&f.Summary, f.Reasons...)
		setText(&f.Error, f.Cause)
		renderPaths(f.Blocked)
		f.Replication.renderText()
		// The summary already has the hints for these.
		for j := range f.LocalOnly {
			setMessage(&f.LocalOnly[j].Reason, f.LocalOnly[j].Cause)
		}
		for j := range f.Held {
			setMessage(&f.Held[j].Reason, f.Held[j].Cause)
		}
	}
}

func (w *WhyResult) renderText() {
	setText(&w.Summary, w.Reasons...)
	setText(&w.Reason, w.Cause)
	for i := range w.WaitingPaths {
		setText(&w.WaitingPaths[i].Reason, w.WaitingPaths[i].Cause)
	}
}

func (w *WaitResult) renderText() {
	renderPaths(w.Warnings)
	for _, f := range w.Folders {
		f.Replication.renderText()
	}
}

func (r *Replication) renderText() {
	if r != nil {
		setText(&r.Summary, r.Reasons...)
	}
}

func (e *Error) renderText() {
	setMessage(&e.Message, e.Cause)
	renderPaths(e.Paths)
}
