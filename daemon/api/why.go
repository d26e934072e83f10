package api

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// WhyRequest asks why a path is or is not in sync.
type WhyRequest struct {
	Target Target `json:"target"`
}

// WhyPath is the sync state of one path.
type WhyPath struct {
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Step is one of in_sync, unknown, open, ignored, settling, hashing, queued, missing, receiving,
	// staging, blocked.
	Step string `json:"step"`
	// Cause is set if Step alone does not explain the state. Reason is its text.
	Cause  *reason.Reason `json:"cause,omitempty"`
	Reason string         `json:"reason,omitempty"`
	Since  *time.Time     `json:"since,omitempty"`
	// Kind, Revision and Node describe the newest committed version, and are zero if there is
	// none. Kind is "absent" for a deletion.
	Kind     string `json:"kind,omitempty"`
	Revision uint64 `json:"revision"`
	Node     string `json:"node,omitempty"`
	// Holders lists the members that may have the content, if Step is "missing".
	Holders []WhyHolder `json:"holders,omitempty"`
	// DoneBytes, SizeBytes and Rate (bytes per second) give the progress of hashing, receiving
	// or staging. SizeBytes and Rate are 0 if unknown.
	DoneBytes int64 `json:"done_bytes,omitempty"`
	SizeBytes int64 `json:"size_bytes,omitempty"`
	Rate      int64 `json:"rate,omitempty"`
	// Sources names the members that recently supplied data for the folder, if Step is
	// "receiving".
	Sources []string `json:"sources,omitempty"`
	// PeerReasons lists the reasons why a path that needs no work on this node may still not be in
	// sync. Step describes only this node.
	PeerReasons []*reason.Reason `json:"peer_reasons,omitempty"`
	// Explanation describes the state in full. See Explain.
	Explanation []*reason.Reason `json:"explanation"`
}

// WhyHolder is a member that may have content that this node is missing.
type WhyHolder struct {
	Name     string     `json:"name"`
	Online   bool       `json:"online"`
	LastSeen *time.Time `json:"last_seen,omitempty"`
}

// WhyResult explains the sync state of a path and its descendants.
type WhyResult struct {
	Folder string `json:"folder"`
	// State, Reasons and Summary describe the folder, as in FolderStatus.
	State   FolderState      `json:"state"`
	Summary string           `json:"summary"`
	Reasons []*reason.Reason `json:"reasons"`
	WhyPath
	// Waiting counts the descendants that are not in sync. WaitingPaths lists the first few.
	Waiting      int       `json:"waiting"`
	WaitingPaths []WhyPath `json:"waiting_paths"`
	// Steps is the trace of the path's most recent sync, oldest first.
	Steps []Step `json:"steps"`
}

// Why implements Service.
func (c *Client) Why(ctx context.Context, r WhyRequest) (v WhyResult, err error) {
	return v, c.call(ctx, "POST", "/v1/why", r, &v, c.Timeout)
}

func (s *Server) why(ctx context.Context, r WhyRequest) (WhyResult, error) {
	v, err := s.svc.Why(ctx, r)
	v.WaitingPaths, v.Steps = nonNil(v.WaitingPaths), nonNil(v.Steps)
	now := time.Now()
	v.Reasons, v.Explanation = nonNil(v.Reasons), v.Explain(now)
	for i := range v.WaitingPaths {
		v.WaitingPaths[i].Explanation = v.WaitingPaths[i].Explain(now)
	}
	v.renderText()
	return v, err
}

// Explain derives the reasons for the path's state: its step, followed by the
// cause, progress and duration where those are known.
func (w WhyPath) Explain(now time.Time) []*reason.Reason {
	step := w.stepReason()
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

func (w WhyPath) stepReason() *reason.Reason {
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
		return &reason.Reason{Code: reason.PathBlocked, Cause: causeOrText(w.Cause, w.Reason)}
	}
	return &reason.Reason{Code: reason.Other, Detail: w.Step}
}
