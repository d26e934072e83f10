package ui

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling/offer"
)

type emptyRequest struct{}

type siteResponse struct {
	Public    bool   `json:"public" doc:"Whether this is the site for devices and logins, which has only the files API."`
	OnNetwork bool   `json:"on_network,omitempty" doc:"Whether this is administration over the local network."`
	Files     string `json:"files,omitempty" doc:"The directory for folders, if Lockstep runs in a container."`
}

type sessionResponse struct {
	Kind           string           `json:"kind" enum:"admin,device,login"`
	Name           string           `json:"name" doc:"The name under which the caller's changes appear."`
	Person         string           `json:"person,omitempty" doc:"The person whose device this is, if it is one's."`
	Alerts         []sessionAlert   `json:"alerts,omitempty" nullable:"false" doc:"Mass changes to a person's own folder."`
	Change         string           `json:"change" doc:"Differs after a change to any of the folders."`
	Problems       []sessionProblem `json:"problems" nullable:"false"`
	Folders        []sessionFolder  `json:"folders" nullable:"false"`
	PrivateFolders []sessionFolder  `json:"private_folders,omitempty" doc:"People's own folders. The administrator can open them by name, but pages do not list them."`
	WindowsProfile string           `json:"windows_profile,omitempty" doc:"For the administrator of a machine that runs Windows, the user's home directory."`

	KnownDirectories map[string]string `json:"known_directories,omitempty" doc:"With windows_profile, the paths of Documents, Pictures and the like, by their names in lower case."`
}

type sessionProblem struct {
	Message  string `json:"message"`
	Hint     string `json:"hint"`
	Conflict string `json:"conflict,omitempty" doc:"The id of a conflict, if the problem is one."`
}

type sessionFolder struct {
	Name       string `json:"name" doc:"For use in requests."`
	Title      string `json:"title" doc:"For display."`
	Write      bool   `json:"write"`
	UploadOnly bool   `json:"upload_only"`
	History    bool   `json:"history" doc:"Whether the caller sees earlier versions and deleted files."`
	Links      bool   `json:"links" doc:"Whether the caller can use share/link."`
	Private    bool   `json:"private,omitempty" doc:"Whether this is the person's own folder, which comes first."`
	Bytes      uint64 `json:"bytes,omitempty" doc:"The size of the current files of a private folder."`
	Limit      int64  `json:"limit,omitempty" doc:"The most that bytes may become, if there is a limit."`
}

type sessionAlert struct {
	ID          uint64    `json:"id" doc:"For alerts/dismiss, which hides the alert from this device."`
	Folder      string    `json:"folder"`
	By          string    `json:"by" doc:"The name of the device or machine that made the change."`
	ByKind      string    `json:"by_kind" enum:"this_device,device,other" doc:"A device is one of the person's."`
	Files       int       `json:"files"`
	OnlyDeleted bool      `json:"only_deleted" doc:"Whether no file was edited or renamed."`
	Time        time.Time `json:"time" doc:"When the change began."`
	Revision    uint64    `json:"revision" doc:"The revision that still has the files."`
}

type loginRequest struct {
	Code     string `json:"code,omitempty" doc:"The administrator's one-time code."`
	User     string `json:"user,omitempty" doc:"On the public site, the name of a login."`
	Password string `json:"password,omitempty"`
}

type loginResponse struct {
	Token string `json:"token"`
}

type pairRequest struct {
	Code string `json:"code"`
}

type pairResponse struct {
	Token string `json:"token"`
	Name  string `json:"name"`
}

type signOutResponse struct {
	Warnings []api.SiteWarning `json:"warnings,omitempty" doc:"Set if a machine may still accept the token."`
}

// accounts has the operations that each listener implements in its own way.
type accounts interface {
	login(context.Context, loginRequest) (loginResponse, error)
	pair(context.Context, pairRequest) (pairResponse, error)
	remember(context.Context, emptyRequest) (rememberResponse, error)
	recall(context.Context, emptyRequest) (loginResponse, error)
	session(context.Context, emptyRequest) (sessionResponse, error)
	signOut(context.Context, emptyRequest) (signOutResponse, error)
}

// registerSite adds the operations by which the page finds out where it runs, and signs in and out.
func registerSite(web huma.API, site siteResponse, a accounts) {
	describe := func(context.Context, emptyRequest) (siteResponse, error) { return site, nil }
	post(web, "site", "Find out whether this is the public site", describe, withoutToken)
	post(web, "login", "Exchange a one-time code, or a login's name and password, for a token", a.login, withoutToken)
	post(web, "pair", "Exchange a pairing code for a device's token, on the public site", a.pair, withoutToken)
	post(web, "remember", "Keep a device's token in the browser's cookies, on the public site", a.remember, withCookies)
	post(web, "recall", "Get a device's token back from the browser's cookies, on the public site", a.recall, withoutToken, withCookies)
	post(web, "session", "Describe the caller and its folders", a.session)
	post(web, "sign-out", "End the caller's download links, and its token unless that is a login's password", a.signOut)
}

func (h handlers) login(_ context.Context, r loginRequest) (loginResponse, error) {
	if token := h.auth.redeem(r.Code); token != "" {
		return loginResponse{token}, nil
	}
	return loginResponse{}, newError(http.StatusUnauthorized,
		"the login link has expired or was already used", h.signInHint())
}

// signInHint says how to get a new login link.
func (h handlers) signInHint() string {
	if h.files != "" {
		return "restart the container, and open the newest link in its log"
	}
	return getLoginLink.String() // The page that shows this has no buttons.
}

func (h handlers) signOutOthers(context.Context, emptyRequest) (loginResponse, error) {
	token, _, err := h.auth.issue(true, 0) // Nobody needs the code.
	return loginResponse{token}, err
}

// signOut signs every browser out, because they all have the same token. Replacing that also ends the tickets.
func (h handlers) signOut(ctx context.Context, r emptyRequest) (signOutResponse, error) {
	_, err := h.signOutOthers(ctx, r)
	return signOutResponse{}, err
}

func (handlers) pair(context.Context, pairRequest) (pairResponse, error) {
	return pairResponse{}, newError(http.StatusUnauthorized,
		"devices cannot be paired at this address", "open the address that was shown with the code")
}

func (h handlers) session(ctx context.Context, _ emptyRequest) (sessionResponse, error) {
	status, err := api.OpStatus.Call(ctx, h.node, api.StatusRequest{})
	if err != nil {
		return sessionResponse{}, err
	}
	res := sessionResponse{
		Kind: "admin", Name: status.Cluster.Titles.Of(status.Node.Name), Problems: []sessionProblem{}, Folders: []sessionFolder{},
		WindowsProfile: windowsProfile(), KnownDirectories: offer.Known(),
	}
	for _, p := range status.AllProblems.Failing() {
		res.Problems = append(res.Problems, sessionProblem{Message: p.Headline(), Hint: p.Hint})
	}
	state := fnv.New64a()
	for _, f := range status.Folders {
		isOwn := f.Share == nil // The drive of an accepted share is read-only.
		res.Folders = append(res.Folders, sessionFolder{
			Name: f.Name, Title: cmp.Or(f.Title, f.Name),
			Write: isOwn && f.Mode != "receive", History: true, Links: isOwn,
		})
		fmt.Fprintln(state, f.ID, f.HeadRevision, f.QueuedSaves)
	}
	others, err := h.unsyncedFolders(ctx, status)
	if err != nil {
		return sessionResponse{}, err
	}
	for _, f := range others {
		folder := sessionFolder{Name: f.Name, Title: cmp.Or(f.Title, f.Name), Write: true, History: true, Links: true}
		if f.PrivateTo != "" {
			res.PrivateFolders = append(res.PrivateFolders, folder)
		} else {
			res.Folders = append(res.Folders, folder)
		}
		fmt.Fprintln(state, f.ID, f.HeadRevision)
	}
	slices.SortFunc(res.Folders, func(a, b sessionFolder) int { return strings.Compare(a.Name, b.Name) })
	res.Change = fmt.Sprintf("%x", state.Sum64())
	return res, nil
}

func (h handlers) unsyncedFolders(ctx context.Context, status api.Status) ([]api.Folder, error) {
	// A machine that is halted or not set up can tell only its status.
	if len(status.Unsubscribed)+len(status.PrivateFolders) == 0 {
		return nil, nil
	}
	all, err := api.OpFolders.Call(ctx, h.node, api.FoldersRequest{})
	return slices.DeleteFunc(all, func(f api.Folder) bool {
		return f.PrivateTo == "" && !slices.Contains(status.Unsubscribed, f.Name)
	}), err
}
