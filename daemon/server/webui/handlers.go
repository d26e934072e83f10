package webui

import (
	"context"
	"errors"
	"net/http"
	"os/user"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

const (
	maxItems = 1000
	// maxStatusPaths limits each list of paths in the status, which the page polls.
	maxStatusPaths = 100
)

// errEnough ends a stream early.
var errEnough = errors.New("the rest of the stream is not needed")

func ignoreEnough(err error) error {
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// list holds the first items of a sequence.
type list[T any] struct {
	Items []T  `json:"items" nullable:"false"`
	More  bool `json:"more"`
	limit int
}

func newList[T any](limit int) *list[T] {
	if limit <= 0 || limit > maxItems {
		limit = maxItems
	}
	return &list[T]{Items: []T{}, limit: limit}
}

func listOf[T any](all []T) *list[T] {
	return &list[T]{Items: append([]T{}, all[:min(len(all), maxItems)]...), More: len(all) > maxItems}
}

// add appends item, or returns errEnough if the list is full.
func (l *list[T]) add(item T) error {
	if l.More = len(l.Items) >= l.limit; l.More {
		return errEnough
	}
	l.Items = append(l.Items, item)
	return nil
}

// handlers implements the operations that are more than one call of api.Service.
type handlers struct {
	node api.Service
	auth *authenticator
}

type loginRequest struct {
	Code string `json:"code"`
}

type loginResponse struct {
	Token string `json:"token"`
}

func (h handlers) login(_ context.Context, r loginRequest) (loginResponse, error) {
	if token := h.auth.redeem(r.Code); token != "" {
		return loginResponse{token}, nil
	}
	return loginResponse{}, newError(http.StatusUnauthorized, "the login link has expired or was already used", loginHint)
}

type statusResponse struct {
	api.Status
	Messages statusMessages `json:"messages"`
}

type statusMessages struct {
	Problems     []*text            `json:"problems" doc:"The text of each of the status's problems."`
	Tolerance    *text              `json:"tolerance"`
	QuorumAdvice *text              `json:"quorum_advice"`
	Folders      map[string][]*text `json:"folders" doc:"The text of each folder's reasons, by folder name."`
}

type text struct {
	Message string `json:"message"`
	Hint    string `json:"hint"`
}

func textOf(r *reason.Reason) *text {
	if r == nil {
		return nil
	}
	if r.Is(reason.FolderProblem) {
		r = r.Cause.InFolder(r.Folder)
	}
	return &text{render.Message(r), render.Hint(r)}
}

func textsOf(reasons []*reason.Reason) []*text {
	texts := make([]*text, len(reasons))
	for i, r := range reasons {
		texts[i] = textOf(r)
	}
	return texts
}

func (h handlers) status(ctx context.Context, r api.StatusRequest) (statusResponse, error) {
	st, err := h.node.Status(ctx, r)
	if err != nil {
		return statusResponse{}, err
	}
	messages := statusMessages{
		Problems: textsOf(st.Problems), Tolerance: textOf(st.Cluster.Tolerance),
		QuorumAdvice: textOf(api.QuorumAdvice(st.Cluster)), Folders: map[string][]*text{},
	}
	for i := range st.Folders {
		f := &st.Folders[i]
		messages.Folders[f.Name] = textsOf(f.Reasons)
		f.Blocked = f.Blocked[:min(len(f.Blocked), maxStatusPaths)]
		f.LocalOnly = f.LocalOnly[:min(len(f.LocalOnly), maxStatusPaths)]
	}
	return statusResponse{st, messages}, nil
}

type foldersRequest struct{}

func (h handlers) folders(ctx context.Context, _ foldersRequest) (*list[api.Folder], error) {
	folders, err := h.node.Folders(ctx)
	return listOf(folders), err
}

func (h handlers) folderAllow(ctx context.Context, r api.FolderAllowRequest) (api.FolderAllowResult, error) {
	r.User = ""
	if u, err := user.Current(); err == nil {
		r.User = u.Username
	}
	return h.node.FolderAllow(ctx, r)
}

func (h handlers) removedFolders(ctx context.Context, _ foldersRequest) (*list[api.RemovedFolder], error) {
	folders, err := h.node.RemovedFolders(ctx)
	return listOf(folders), err
}

func (h handlers) purges(ctx context.Context, r api.PurgesRequest) (*list[api.Purge], error) {
	purges, err := h.node.Purges(ctx, r)
	return listOf(purges), err
}

func (h handlers) tags(ctx context.Context, r api.TagsRequest) (*list[api.Tag], error) {
	tags, err := h.node.Tags(ctx, r)
	return listOf(tags), err
}

func (h handlers) log(ctx context.Context, r api.LogRequest) (*list[api.LogEntry], error) {
	entries := newList[api.LogEntry](r.Limit)
	r.Limit = entries.limit + 1
	_, err := h.node.Log(ctx, r, entries.add)
	return entries, ignoreEnough(err)
}

type showResponse struct {
	Commit api.ShowCommit   `json:"commit"`
	Items  []api.PathChange `json:"items" nullable:"false"`
	More   bool             `json:"more"`
}

func (h handlers) show(ctx context.Context, r api.ShowRequest) (showResponse, error) {
	var commit api.ShowCommit
	changes := newList[api.PathChange](r.Limit)
	r.Limit = changes.limit + 1
	err := h.node.Show(ctx, r, func(item api.ShowItem) error {
		if item.Commit != nil {
			commit = *item.Commit
			return nil
		}
		return changes.add(*item.Change)
	})
	return showResponse{commit, changes.Items, changes.More}, ignoreEnough(err)
}

type changesWith[T any] struct {
	Result T                    `json:"result"`
	Items  []api.RollbackChange `json:"items" nullable:"false" doc:"The changes that a dry run would make."`
	More   bool                 `json:"more"`
}

// withChanges adapts Rollback or Undelete.
func withChanges[In, Out any](do func(context.Context, In, func(api.RollbackChange) error) (Out, error)) func(context.Context, In) (changesWith[Out], error) {
	return func(ctx context.Context, r In) (changesWith[Out], error) {
		changes := newList[api.RollbackChange](0)
		// The result follows the changes, so all of them must be read.
		result, err := do(ctx, r, func(c api.RollbackChange) error { return ignoreEnough(changes.add(c)) })
		return changesWith[Out]{result, changes.Items, changes.More}, err
	}
}

func (h handlers) conflicts(ctx context.Context, r api.ConflictsRequest) (*list[api.Conflict], error) {
	conflicts := newList[api.Conflict](0)
	return conflicts, ignoreEnough(h.node.Conflicts(ctx, r, conflicts.add))
}

func (h handlers) resolve(ctx context.Context, r api.ResolveRequest) (api.ResolveResult, error) {
	if r.With != nil || r.Keep == api.KeepWith {
		return api.ResolveResult{}, api.Errorf(api.CodeUsage, "this API does not accept uploads").
			WithHint("set keep to current, other or both")
	}
	return h.node.ConflictResolve(ctx, r, nil)
}
