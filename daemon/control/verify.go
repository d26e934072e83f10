package control

import (
	"context"
	"net/http"
	"time"
)

// VerifyRequest has every byte read that this node keeps.
type VerifyRequest struct {
	// Folder is a folder's name: its files, its history, and the contents that its versions name. "" is all
	// folders, and all packs.
	Folder string `json:"folder,omitempty"`
	// Repair brings back what is damaged from where it still is.
	Repair bool `json:"repair,omitempty"`
}

// VerifyItem is something to tell meanwhile. One field is set.
type VerifyItem struct {
	Progress *VerifyProgress `json:"progress,omitempty"`
	Problem  *VerifyProblem  `json:"problem,omitempty"`
}

// VerifyProgress says how far it is, in bytes.
type VerifyProgress struct {
	Doing string `json:"doing"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"` // about
}

// The parts of a node's data in which something can be wrong.
const (
	PartFile    = "file"    // a file of the disk
	PartPack    = "pack"    // where chunks are stored
	PartIndex   = "index"   // what says where they are, and the node's other tables
	PartHistory = "history" // the hash chain
	PartContent = "content" // what a version names
)

// VerifyProblem is something that is not as it should be.
type VerifyProblem struct {
	Part string `json:"part"`
	// Folder, Path and Revision are set where they are known. Pack is a pack's name.
	Folder   string `json:"folder,omitempty"`
	Path     string `json:"path,omitempty"`
	PathB64  string `json:"path_b64,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
	Pack     string `json:"pack,omitempty"`
	Message  string `json:"message"`
	// Mended: nothing is wrong any more. Note says how, or why not.
	Mended bool   `json:"mended"`
	Note   string `json:"note,omitempty"`
}

// VerifyResult is what was looked at.
type VerifyResult struct {
	Folder string `json:"folder"` // "" for all
	Files  int    `json:"files"`
	Bytes  int64  `json:"bytes"`
	// Changed counts files that somebody was changing: they are no problem, and were not compared.
	Changed   int `json:"changed"`
	Packs     int `json:"packs"`
	Objects   int `json:"objects"`
	Revisions int `json:"revisions"`
	// HeadersOnly are revisions of which not all versions are here: their headers were proven.
	HeadersOnly int `json:"headers_only"`
	Versions    int `json:"versions"`
	// Elsewhere counts versions of which this node lacks something that another member has.
	Elsewhere []VerifyElsewhere `json:"elsewhere"`
	// GivenUp counts contents that nobody has, as their author has accepted with --accept-loss: no problem.
	GivenUp int `json:"given_up,omitempty"`
	// Behind are the folders that are not on this disk as they are now: files are compared with what was
	// recorded of them here, so that is no problem.
	Behind   []VerifyBehind `json:"behind"`
	Problems int            `json:"problems"`
	Left     int            `json:"left"` // of them, those that are not mended
}

// VerifyBehind is a folder of which this disk lacks newer versions.
type VerifyBehind struct {
	Folder string `json:"folder"`
	// Paths counts those that are not at their newest version: they are to come, blocked, or not brought
	// here. It is 0 where they were not counted, as in a paused folder.
	Paths int `json:"paths"`
	// OnDisk is the revision that is on this disk, 0 if that is not known yet; Head the newest there is.
	OnDisk uint64 `json:"on_disk"`
	Head   uint64 `json:"head"`
}

// VerifyElsewhere is a member that has what this node has not.
type VerifyElsewhere struct {
	Node     string `json:"node"`
	Online   bool   `json:"online"` // else it made them, and had them then
	Versions int    `json:"versions"`
}

// ScrubStatus is how far the reading of everything is that the node does by itself.
type ScrubStatus struct {
	// Last is when everything was last read to the end, by itself or by a command.
	Last *time.Time `json:"last,omitempty"`
	// Next is when it begins again; not set while it runs, and where it is turned off.
	Next    *time.Time `json:"next,omitempty"`
	Running bool       `json:"running"`
	Begun   *time.Time `json:"begun,omitempty"`
	// Share of what is to be read that was, from 0 to 1, while it runs.
	Share float64 `json:"share,omitempty"`
	// Problems counts what was found then and is not mended; Found are the first of them.
	Problems int             `json:"problems"`
	Found    []VerifyProblem `json:"found"`
}

// Verify implements Service.
func (c *Client) Verify(ctx context.Context, r VerifyRequest, emit func(VerifyItem) error) (v VerifyResult, err error) {
	return v, list(ctx, c, "/v1/verify", r, emit, &v, 0)
}

// verify serves Service.Verify.
func (s *Server) verify() http.HandlerFunc {
	return stream(s, func(ctx context.Context, r VerifyRequest, emit func(VerifyItem) error) (VerifyResult, error) {
		v, err := s.svc.Verify(ctx, r, emit)
		v.Elsewhere, v.Behind = nonNil(v.Elsewhere), nonNil(v.Behind)
		return v, err
	})
}
