package summary

import (
	"slices"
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
			out.addNodes(reason.PausedOnNodes, []string{h.Name})
		}
	}
	if w.SizeBytes > 0 && step.Code != reason.PathStaged {
		out.add(reason.Reason{Code: reason.BytesDone, Bytes: w.DoneBytes, TotalBytes: w.SizeBytes})
		out.addTimeLeft(w.SizeBytes-w.DoneBytes, w.Rate)
	}
	out.addNodes(reason.Sources, w.Sources)
	if w.Since != nil {
		out.add(reason.Reason{Code: reason.Elapsed, Seconds: int64(now.Sub(*w.Since).Seconds())})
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
			return version(reason.PathDeleted)
		case w.Step == "unknown":
			return reason.New(reason.PathUnknown)
		case len(w.PeerReasons) > 0 && w.Kind == "":
			return reason.New(reason.PathUnchanged)
		case len(w.PeerReasons) > 0:
			return version(reason.PathHere)
		case w.Kind == "":
			return reason.New(reason.PathInSync)
		}
		return version(reason.PathCurrent)
	case "open":
		return reason.New(reason.PathOpen)
	case "settling":
		return reason.New(reason.PathSettling)
	case "hashing":
		if w.SizeBytes == 0 {
			return reason.New(reason.PathHashed)
		}
		return reason.New(reason.PathHashing)
	case "queued":
		return reason.New(reason.PathQueued)
	case "missing":
		if len(w.Holders) == 0 {
			return reason.New(reason.ContentUnavailable)
		}
		r := reason.New(reason.PathMissing)
		for _, h := range w.Holders {
			r.Nodes = append(r.Nodes, h.Name)
		}
		return r
	case "receiving":
		if w.Kind == "absent" {
			return version(reason.PathDeleting)
		}
		return version(reason.PathReceiving)
	case "staging":
		if w.DoneBytes == w.SizeBytes {
			return version(reason.PathStaged)
		}
		return version(reason.PathStaging)
	case "ignored":
		return &reason.Reason{Code: reason.PathIgnored, Cause: causeOrText(w.Cause, w.Reason)}
	case "blocked":
		if onlyWaits(w.Cause) {
			return &reason.Reason{Code: reason.PathWaiting, Cause: w.Cause}
		}
		return &reason.Reason{Code: reason.PathBlocked, Cause: causeOrText(w.Cause, w.Reason)}
	}
	return &reason.Reason{Code: reason.Other, Detail: w.Step}
}

// onlyWaits reports whether cause, which may be nil, ends by itself when there is a quorum.
func onlyWaits(cause *reason.Reason) bool {
	return slices.ContainsFunc([]reason.Code{
		reason.EditedOnBothSides, reason.ByFormerMachine, reason.InGitDirectory, reason.InGitWorkTree, reason.CarriedSaveWaits,
	}, cause.Is)
}
