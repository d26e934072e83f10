package summary

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/bytesize"
)

// Path derives the reasons for the path's state: its step, followed by the
// cause, progress and duration where those are known.
func Path(w api.WhyPath, now time.Time) []*reason.Reason {
	return allTitled(&api.Status{Cluster: api.ClusterStatus{Titles: w.Titles}}, pathReasons(w, now))
}

func pathReasons(w api.WhyPath, now time.Time) []*reason.Reason {
	step := stepReason(w)
	out := reasonList{step}
	if w.Step == "in_sync" || w.Step == "unknown" {
		return append(out, w.PeerReasons...)
	}
	if cause := causeOrText(w.Cause, w.Reason); cause != nil && step.Cause == nil {
		out = append(out, cause)
	}
	for _, h := range w.Holders {
		if !h.Online {
			out.add(offlineNode(h.Name, w.Titles, h.LastSeen, now))
		}
		if h.Paused {
			out.addNodes(reason.PausedOnNodes.Code(), []string{h.Name})
		}
	}
	if w.SizeBytes > 0 && !isStaged(w) {
		out.say(bytesize.Format(w.DoneBytes) + " of " + bytesize.Format(w.SizeBytes) + " done")
		out.addTimeLeft(w.SizeBytes-w.DoneBytes, w.Rate)
	}
	out.sayNodes("downloading from", w.Titles.OfAll(w.Sources))
	if w.Since != nil {
		out.say("this started " + render.Duration(now.Sub(*w.Since)) + " ago")
	}
	return out
}

func isStaged(w api.WhyPath) bool { return w.Step == "staging" && w.DoneBytes == w.SizeBytes }

func stepReason(w api.WhyPath) *reason.Reason {
	switch {
	case w.Step == "open":
		return reason.PathOpen()
	case w.Step == "settling":
		return reason.PathSettling()
	case w.Step == "missing" && len(w.Holders) == 0:
		return reason.ContentUnavailable()
	case w.Step == "ignored":
		return reason.Introducing("ignored:", causeOrText(w.Cause, w.Reason))
	case w.Step == "blocked" && onlyWaits(w.Cause):
		return reason.Introducing("waiting:", w.Cause)
	case w.Step == "blocked":
		return reason.Introducing("blocked:", causeOrText(w.Cause, w.Reason))
	}
	return reason.Saying(stepText(w))
}

// stepText describes the steps that have neither a cause nor advice.
func stepText(w api.WhyPath) string {
	version := fmt.Sprintf("revision %d, committed by %q", w.Revision, w.Titles.Of(w.Node))
	switch w.Step {
	case "in_sync", "unknown":
		switch {
		case w.Kind == "absent":
			return fmt.Sprintf("deleted in revision %d by %q", w.Revision, w.Titles.Of(w.Node))
		case w.Step == "unknown":
			return "it exists neither on this machine nor in the folder's history"
		case len(w.PeerReasons) > 0 && w.Kind == "":
			return "it has no pending changes on this machine"
		case len(w.PeerReasons) > 0:
			return "this machine has " + version
		case w.Kind == "":
			return "in sync"
		}
		return "in sync at " + version
	case "hashing":
		if w.SizeBytes == 0 {
			return "it was changed locally and is about to be committed"
		}
		return "it was changed locally and is being read"
	case "queued":
		return "the change is queued"
	case "missing":
		var names []string
		for _, h := range w.Holders {
			names = append(names, w.Titles.Of(h.Name))
		}
		return "waiting for content stored on " + render.Nodes(names)
	case "receiving":
		if w.Kind == "absent" {
			return "applying the deletion from " + version
		}
		return "receiving " + version
	case "staging":
		if isStaged(w) {
			return version + ", is about to be moved into place"
		}
		return "writing " + version
	}
	return w.Step
}

// onlyWaits reports whether cause, which may be nil, ends by itself when there is a quorum.
func onlyWaits(cause *reason.Reason) bool {
	return cause.Is(reason.EditedOnBothSides, reason.ByFormerMachine, reason.InGitDirectory, reason.InGitWorkTree, reason.CarriedSaveWaits)
}
