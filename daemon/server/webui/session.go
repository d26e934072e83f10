package webui

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

type emptyRequest struct{}

type siteResponse struct {
	Public bool `json:"public" doc:"Whether this is the site for devices and logins, which has only the files API."`
}

type sessionResponse struct {
	Kind     string          `json:"kind" enum:"admin,device,login"`
	Name     string          `json:"name" doc:"The name under which the caller's changes appear."`
	Change   string          `json:"change" doc:"Differs after a change to any of the folders."`
	Problems []text          `json:"problems" nullable:"false"`
	Folders  []sessionFolder `json:"folders" nullable:"false"`
}

type sessionFolder struct {
	Name       string `json:"name" doc:"For use in requests."`
	Title      string `json:"title" doc:"For display."`
	Write      bool   `json:"write"`
	UploadOnly bool   `json:"upload_only"`
	History    bool   `json:"history" doc:"Whether the caller sees earlier versions and deleted files."`
	Links      bool   `json:"links" doc:"Whether the caller can use share/link."`
}

// registerSite adds the operations by which the page finds out where it runs, and for whom.
func registerSite(
	web huma.API, site siteResponse, session func(context.Context, emptyRequest) (sessionResponse, error),
) {
	describe := func(context.Context, emptyRequest) (siteResponse, error) { return site, nil }
	post(web, "site", "Find out whether this is the public site", describe, withoutToken)
	post(web, "session", "Describe the caller and its folders", session)
}

func (h handlers) session(ctx context.Context, _ emptyRequest) (sessionResponse, error) {
	status, err := api.OpStatus.Call(ctx, h.node, api.StatusRequest{})
	if err != nil {
		return sessionResponse{}, err
	}
	res := sessionResponse{Kind: "admin", Name: status.Node.Name, Problems: []text{}, Folders: []sessionFolder{}}
	for _, problem := range status.Problems {
		res.Problems = append(res.Problems, text{render.Message(problem), render.Hint(problem)})
	}
	state := fnv.New64a()
	for _, f := range status.Folders {
		isOwn := f.Share == nil // The drive of an accepted share is read-only.
		res.Folders = append(res.Folders, sessionFolder{
			Name: f.Name, Title: f.Name, Write: isOwn && f.Mode != "receive", History: true, Links: isOwn,
		})
		fmt.Fprintln(state, f.ID, f.HeadRevision, f.QueuedSaves)
	}
	others, err := h.unsyncedFolders(ctx, status)
	if err != nil {
		return sessionResponse{}, err
	}
	for _, f := range others {
		res.Folders = append(res.Folders, sessionFolder{Name: f.Name, Title: f.Name, Write: true, History: true, Links: true})
		fmt.Fprintln(state, f.ID, f.HeadRevision)
	}
	slices.SortFunc(res.Folders, func(a, b sessionFolder) int { return strings.Compare(a.Name, b.Name) })
	res.Change = fmt.Sprintf("%x", state.Sum64())
	return res, nil
}

func (h handlers) unsyncedFolders(ctx context.Context, status api.Status) ([]api.Folder, error) {
	if len(status.Unsubscribed) == 0 { // A machine that is halted or not set up can tell only its status.
		return nil, nil
	}
	all, err := api.OpFolders.Call(ctx, h.node, api.FoldersRequest{})
	return slices.DeleteFunc(all, func(f api.Folder) bool { return !slices.Contains(status.Unsubscribed, f.Name) }), err
}
