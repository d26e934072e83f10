package ui

import (
	"context"
	"encoding/json"
	"errors"
	"os/user"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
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
	bytes int // of Items, as JSON
}

func newList[T any](limit int) *list[T] {
	if limit <= 0 || limit > maxItems {
		limit = maxItems
	}
	return &list[T]{Items: []T{}, limit: limit}
}

// maxListBytes is where a list is cut short. A response is in memory until the client has read it, and the longest
// paths would make one of 25 MB.
const maxListBytes = 4 << 20

// add appends item, or returns errEnough if the list is full.
func (l *list[T]) add(item T) error {
	if len(l.Items) >= l.limit || l.bytes >= maxListBytes {
		l.More = true
		return errEnough
	}
	encoded, _ := json.Marshal(item) // Sending the response meets the same error.
	l.bytes += len(encoded)
	l.Items = append(l.Items, item)
	return nil
}

// shorten returns the items that fit into a list, and whether there are more.
func shorten[T any](items []T, more bool) ([]T, bool) {
	l := newList[T](0)
	for _, item := range items {
		_ = l.add(item) // It sets More.
	}
	return l.Items, more || l.More
}

// handlers implements the operations of administration that are more than one call of api.Service.
type handlers struct {
	node api.Service
	auth *authenticator
	home string // the node's home directory
	// files and onNetwork are as in siteResponse.
	files     string
	onNetwork bool
}

// adapters returns the web form of each operation that cannot be forwarded unchanged.
func (h handlers) adapters() map[*api.Operation]adapter {
	return map[*api.Operation]adapter{
		api.OpStatus.Operation:          adapt(h.status),
		api.OpFolders.Operation:         asList(h.node, api.OpFolders),
		api.OpRemovedFolders.Operation:  asList(h.node, api.OpRemovedFolders),
		api.OpFolderEstimate.Operation:  adapt(h.folderEstimate),
		api.OpFolderAdd.Operation:       adapt(h.folderAdd),
		api.OpFolderMove.Operation:      adapt(h.folderMove),
		api.OpShareAccept.Operation:     adapt(h.shareAccept),
		api.OpFolderAllow.Operation:     adapt(h.folderAllow),
		api.OpTags.Operation:            asList(h.node, api.OpTags),
		api.OpCheckpoints.Operation:     asList(h.node, api.OpCheckpoints),
		api.OpPurges.Operation:          asList(h.node, api.OpPurges),
		api.OpInvites.Operation:         asList(h.node, api.OpInvites),
		api.OpInviteRevoke.Operation:    asList(h.node, api.OpInviteRevoke),
		api.OpBackupAdd.Operation:       adapt(h.backupAdd),
		api.OpBackupReconnect.Operation: adapt(h.backupReconnect),
		api.OpSetUpRecover.Operation:    adapt(h.backupRecover),
		api.OpVerify.Operation:          adapt(h.verify),
	}
}

// verify returns the problems that a check finds. The check goes on when the list is full, so that it repairs all.
func (h handlers) verify(ctx context.Context, r api.VerifyRequest) (*list[api.VerifyProblem], error) {
	problems := newList[api.VerifyProblem](0)
	_, err := api.OpVerify.Call(ctx, h.node, r, func(item api.VerifyItem) error {
		if item.Problem == nil {
			return nil
		}
		return ignoreEnough(problems.add(*item.Problem))
	})
	return problems, err
}

// asList adapts an operation whose result is a slice.
func asList[In, Item any](node api.Service, op api.Unary[In, []Item]) adapter {
	return adapt(func(ctx context.Context, r In) (*list[Item], error) {
		all, err := op.Call(ctx, node, r)
		first := append([]Item{}, all[:min(len(all), maxItems)]...)
		return &list[Item]{Items: first, More: len(all) > maxItems}, err
	})
}

type statusResponse struct {
	api.Status
	Messages statusMessages `json:"messages"`
}

type statusMessages struct {
	Tolerance     *text              `json:"tolerance"`
	QuorumAdvice  *text              `json:"quorum_advice"`
	Upgrade       *text              `json:"upgrade"`
	Relay         *text              `json:"relay" doc:"Why this machine cannot be reached through the relay."`
	Folders       map[string][]*text `json:"folders" doc:"The text of each folder's reasons, by folder name."`
	MissingCopies map[string]*text   `json:"missing_copies" doc:"What keeps a folder's history from getting all its copies, by folder name."`
}

type text struct {
	Message string          `json:"message"`
	Hint    string          `json:"hint"`
	Actions []action.Action `json:"actions,omitempty"`
}

func textOf(r *reason.Reason) *text {
	if r == nil {
		return nil
	}
	return &text{render.Message(r), render.Hint(r), render.Actions(r)}
}

func textsOf(reasons []*reason.Reason) []*text {
	texts := make([]*text, len(reasons))
	for i, r := range reasons {
		texts[i] = textOf(r)
	}
	return texts
}

func (h handlers) status(ctx context.Context, r api.StatusRequest) (statusResponse, error) {
	st, err := api.OpStatus.Call(ctx, h.node, r)
	if err != nil {
		return statusResponse{}, err
	}
	messages := statusMessages{
		Tolerance: textOf(st.Cluster.Tolerance), Upgrade: textOf(st.Cluster.Upgrade),
		QuorumAdvice: textOf(summary.WithMachineTitles(st.Cluster.Nodes, summary.QuorumAdvice(st.Cluster))[0]), Folders: map[string][]*text{},
		Relay: textOf(st.Node.Relay.Problem()), MissingCopies: map[string]*text{},
	}
	for i := range st.Folders {
		f := &st.Folders[i]
		messages.Folders[f.Name] = textsOf(f.Reasons)
		if obstacle := summary.CopyingObstacle(f.Replication); obstacle != nil {
			messages.MissingCopies[f.Name] = textOf(obstacle)
		}
		f.Blocked = f.Blocked[:min(len(f.Blocked), maxStatusPaths)]
		f.LocalOnly = f.LocalOnly[:min(len(f.LocalOnly), maxStatusPaths)]
	}
	return statusResponse{st, messages}, nil
}

func (h handlers) folderAllow(ctx context.Context, r api.FolderAllowRequest) (api.FolderAllowResult, error) {
	r.User = ""
	if u, err := user.Current(); err == nil {
		r.User = u.Username
	}
	return api.OpFolderAllow.Call(ctx, h.node, r)
}
