package summary

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Path derives the reasons for the path's state: its step, followed by the
// cause, progress and duration where those are known.
func Path(w api.WhyPath, now time.Time) []*reason.Reason {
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
			out.add(offlineNode(h.Name, h.LastSeen, now))
		}
		if h.Paused {
			out.addNodes(reason.PausedOnNodes.Code(), []string{h.Name})
		}
	}
	if w.SizeBytes > 0 && step.Code != reason.PathStaged.Code() {
		out.add(*reason.BytesDone(w.DoneBytes, w.SizeBytes))
		out.addTimeLeft(w.SizeBytes-w.DoneBytes, w.Rate)
	}
	out.addNodes(reason.Sources.Code(), w.Sources)
	if w.Since != nil {
		out.add(*reason.Elapsed(int64(now.Sub(*w.Since).Seconds())))
	}
	return out
}

func stepReason(w api.WhyPath) *reason.Reason {
	version := func(code reason.Code) *reason.Reason {
		return &reason.Reason{Code: code, Revision: w.Revision, Nodes: []string{w.Node}}
	}
	switch w.Step {
	case "in_sync", "unknown":
		switch {
		case w.Kind == "absent":
			return version(reason.PathDeleted.Code())
		case w.Step == "unknown":
			return reason.PathUnknown()
		case len(w.PeerReasons) > 0 && w.Kind == "":
			return reason.PathUnchanged()
		case len(w.PeerReasons) > 0:
			return version(reason.PathHere.Code())
		case w.Kind == "":
			return reason.PathInSync()
		}
		return version(reason.PathCurrent.Code())
	case "open":
		return reason.PathOpen()
	case "settling":
		return reason.PathSettling()
	case "hashing":
		if w.SizeBytes == 0 {
			return reason.PathHashed()
		}
		return reason.PathHashing()
	case "queued":
		return reason.PathQueued()
	case "missing":
		if len(w.Holders) == 0 {
			return reason.ContentUnavailable()
		}
		r := reason.PathMissing()
		for _, h := range w.Holders {
			r.Nodes = append(r.Nodes, h.Name)
		}
		return r
	case "receiving":
		if w.Kind == "absent" {
			return version(reason.PathDeleting.Code())
		}
		return version(reason.PathReceiving.Code())
	case "staging":
		if w.DoneBytes == w.SizeBytes {
			return version(reason.PathStaged.Code())
		}
		return version(reason.PathStaging.Code())
	case "ignored":
		return reason.PathIgnored(causeOrText(w.Cause, w.Reason))
	case "blocked":
		if onlyWaits(w.Cause) {
			return reason.PathWaiting(w.Cause)
		}
		return reason.PathBlocked(causeOrText(w.Cause, w.Reason))
	}
	return reason.Other(w.Step)
}

// onlyWaits reports whether cause, which may be nil, ends by itself when there is a quorum.
func onlyWaits(cause *reason.Reason) bool {
	return cause.Is(reason.EditedOnBothSides, reason.ByFormerMachine, reason.InGitDirectory, reason.InGitWorkTree, reason.CarriedSaveWaits)
}
