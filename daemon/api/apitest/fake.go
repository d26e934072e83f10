// Package apitest provides a fake api.Service for testing API clients.
package apitest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Fake is a api.Service that delegates each method to a function field. A method fails if
// its field is nil.
type Fake struct {
	api.PurgeService // must be set by tests that use it

	OnStatus       func(api.StatusRequest) (api.Status, error)
	OnFolderAdd    func(api.FolderAddRequest) (api.FolderAddResult, error)
	OnFolders      func() ([]api.Folder, error)
	OnFolderRemove func(api.FolderRemoveRequest) (api.FolderRemoveResult, error)
	OnFolderSet    func(api.FolderSetRequest) (api.FolderSettings, error)
	OnFolderPause  func(api.FolderPauseRequest) (api.FolderPauseResult, error)
	OnFolderMove   func(api.FolderMoveRequest) (api.FolderMoveResult, error)
	OnFolderAllow  func(api.FolderAllowRequest) (api.FolderAllowResult, error)
	OnFolderRevert func(api.FolderRevertRequest) (api.FolderRevertResult, error)
	OnWait         func(context.Context, api.WaitRequest) (api.WaitResult, error)
	OnLog          func(api.LogRequest, func(api.LogEntry) error) (api.Freshness, error)
	OnCat          func(api.CatRequest, func(api.CatInfo) io.Writer) error
	OnRollback     func(api.RollbackRequest, func(api.RollbackChange) error) (api.RollbackResult, error)
	OnList         func(api.ListRequest) (api.ListPage, error)
	OnUndelete     func(api.UndeleteRequest, func(api.RollbackChange) error) (api.UndeleteResult, error)
	OnFolderForget func(api.FolderForgetRequest) (api.FolderForgetResult, error)
	OnIgnored      func(api.IgnoredRequest, func(api.Ignored) error) error
	OnActivity     func(api.ActivityRequest) (api.Activity, error)
	OnIgnoreRules  func(api.IgnoreRulesRequest) (api.IgnoreRules, error)
	OnSetIgnore    func(api.SetIgnoreRulesRequest) (api.IgnoreRules, error)
	OnConflicts    func(api.ConflictsRequest, func(api.Conflict) error) error
	OnConflict     func(api.ConflictRequest) (api.ConflictDetail, error)
	OnResolve      func(api.ResolveRequest, io.Reader) (api.ResolveResult, error)
	OnNodes        func() ([]api.ClusterMember, error)
	OnJoin         func(api.JoinRequest) (api.JoinResult, error)
	OnInvite       func(api.InviteRequest) (api.Invite, error)
	OnNodeRemove   func(api.NodeRemoveRequest) (api.NodeRemoveResult, error)
	OnNodeSet      func(api.NodeSetRequest) (api.NodeSetResult, error)
	OnRecover      func(api.RecoverRequest) (api.RecoverResult, error)
	OnBackup       func(func(api.BackupInfo) io.Writer) (api.BackupResult, error)
	OnNodeLead     func(api.NodeLeadRequest) (api.NodeLeadResult, error)
	OnEvents       func(context.Context, api.EventsRequest, func([]api.Event) error) error
	OnWhy          func(api.WhyRequest) (api.WhyResult, error)
	OnTrace        func(api.TraceRequest) ([]api.Step, error)
	OnDoctor       func(api.DoctorRequest) (api.DoctorReport, error)
	OnGC           func(api.GCRequest) (api.GCResult, error)
	OnSpace        func(api.SpaceRequest) (api.Space, error)
	OnVerify       func(api.VerifyRequest, func(api.VerifyItem) error) (api.VerifyResult, error)
	HistoryAnswers
}

var errUnset = errors.New("controltest: no handler is set for this request")

// Serve serves f on the socket of home until the test ends.
func Serve(tb testing.TB, home string, f *Fake) {
	tb.Helper()
	l, err := api.Listen(home)
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- api.NewServer(f, slog.New(slog.DiscardHandler)).Run(ctx, l) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			tb.Errorf("control server: %v", err)
		}
	})
}

// Status implements api.Service.
func (f *Fake) Status(_ context.Context, r api.StatusRequest) (api.Status, error) {
	if f.OnStatus == nil {
		return api.Status{}, errUnset
	}
	return f.OnStatus(r)
}

// FolderAdd implements api.Service.
func (f *Fake) FolderAdd(_ context.Context, r api.FolderAddRequest) (api.FolderAddResult, error) {
	if f.OnFolderAdd == nil {
		return api.FolderAddResult{}, errUnset
	}
	return f.OnFolderAdd(r)
}

// Folders implements api.Service.
func (f *Fake) Folders(context.Context) ([]api.Folder, error) {
	if f.OnFolders == nil {
		return nil, errUnset
	}
	return f.OnFolders()
}

// FolderRemove implements api.Service.
func (f *Fake) FolderRemove(_ context.Context, r api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
	if f.OnFolderRemove == nil {
		return api.FolderRemoveResult{}, errUnset
	}
	return f.OnFolderRemove(r)
}

// FolderSet implements api.Service.
func (f *Fake) FolderSet(_ context.Context, r api.FolderSetRequest) (api.FolderSettings, error) {
	if f.OnFolderSet == nil {
		return api.FolderSettings{}, errUnset
	}
	return f.OnFolderSet(r)
}

// FolderPause implements api.Service.
func (f *Fake) FolderPause(_ context.Context, r api.FolderPauseRequest) (api.FolderPauseResult, error) {
	if f.OnFolderPause == nil {
		return api.FolderPauseResult{}, errUnset
	}
	return f.OnFolderPause(r)
}

// FolderMove implements api.Service.
func (f *Fake) FolderMove(_ context.Context, r api.FolderMoveRequest) (api.FolderMoveResult, error) {
	if f.OnFolderMove == nil {
		return api.FolderMoveResult{}, errUnset
	}
	return f.OnFolderMove(r)
}

// FolderAllow implements api.Service.
func (f *Fake) FolderAllow(_ context.Context, r api.FolderAllowRequest) (api.FolderAllowResult, error) {
	if f.OnFolderAllow == nil {
		return api.FolderAllowResult{}, errUnset
	}
	return f.OnFolderAllow(r)
}

// FolderRevert implements api.Service.
func (f *Fake) FolderRevert(_ context.Context, r api.FolderRevertRequest) (api.FolderRevertResult, error) {
	if f.OnFolderRevert == nil {
		return api.FolderRevertResult{}, errUnset
	}
	return f.OnFolderRevert(r)
}

// Wait implements api.Service.
func (f *Fake) Wait(ctx context.Context, r api.WaitRequest) (api.WaitResult, error) {
	if f.OnWait == nil {
		return api.WaitResult{}, errUnset
	}
	return f.OnWait(ctx, r)
}

// Log implements api.Service.
func (f *Fake) Log(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
	if f.OnLog == nil {
		return api.Freshness{}, errUnset
	}
	return f.OnLog(r, emit)
}

// Cat implements api.Service.
func (f *Fake) Cat(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
	if f.OnCat == nil {
		return errUnset
	}
	return f.OnCat(r, start)
}

// List implements api.Service.
func (f *Fake) List(_ context.Context, r api.ListRequest) (api.ListPage, error) {
	if f.OnList == nil {
		return api.ListPage{}, errUnset
	}
	return f.OnList(r)
}

// Activity implements api.Service.
func (f *Fake) Activity(_ context.Context, r api.ActivityRequest) (api.Activity, error) {
	if f.OnActivity == nil {
		return api.Activity{}, errUnset
	}
	return f.OnActivity(r)
}

// IgnoreRules implements api.Service.
func (f *Fake) IgnoreRules(_ context.Context, r api.IgnoreRulesRequest) (api.IgnoreRules, error) {
	if f.OnIgnoreRules == nil {
		return api.IgnoreRules{}, errUnset
	}
	return f.OnIgnoreRules(r)
}

// SetIgnoreRules implements api.Service.
func (f *Fake) SetIgnoreRules(_ context.Context, r api.SetIgnoreRulesRequest) (api.IgnoreRules, error) {
	if f.OnSetIgnore == nil {
		return api.IgnoreRules{}, errUnset
	}
	return f.OnSetIgnore(r)
}

// Undelete implements api.Service.
func (f *Fake) Undelete(_ context.Context, r api.UndeleteRequest, emit func(api.RollbackChange) error) (api.UndeleteResult, error) {
	if f.OnUndelete == nil {
		return api.UndeleteResult{}, errUnset
	}
	return f.OnUndelete(r, emit)
}

// Rollback implements api.Service.
func (f *Fake) Rollback(_ context.Context, r api.RollbackRequest, emit func(api.RollbackChange) error) (api.RollbackResult, error) {
	if f.OnRollback == nil {
		return api.RollbackResult{}, errUnset
	}
	return f.OnRollback(r, emit)
}

// BeginTransaction implements api.Service.
func (f *Fake) BeginTransaction(context.Context, api.TransactionRequest) (api.TransactionResult, error) {
	return api.TransactionResult{}, errUnset
}

// EndTransaction implements api.Service.
func (f *Fake) EndTransaction(context.Context, api.TransactionRequest) (api.TransactionResult, error) {
	return api.TransactionResult{}, errUnset
}

// FolderForget implements api.Service.
func (f *Fake) FolderForget(_ context.Context, r api.FolderForgetRequest) (api.FolderForgetResult, error) {
	if f.OnFolderForget == nil {
		return api.FolderForgetResult{}, errUnset
	}
	return f.OnFolderForget(r)
}

// Verify implements api.Service.
func (f *Fake) Verify(_ context.Context, r api.VerifyRequest, emit func(api.VerifyItem) error) (api.VerifyResult, error) {
	if f.OnVerify == nil {
		return api.VerifyResult{}, errUnset
	}
	return f.OnVerify(r, emit)
}

// Ignored implements api.Service.
func (f *Fake) Ignored(_ context.Context, r api.IgnoredRequest, emit func(api.Ignored) error) error {
	if f.OnIgnored == nil {
		return errUnset
	}
	return f.OnIgnored(r, emit)
}

// Conflicts implements api.Service.
func (f *Fake) Conflicts(_ context.Context, r api.ConflictsRequest, emit func(api.Conflict) error) error {
	if f.OnConflicts == nil {
		return errUnset
	}
	return f.OnConflicts(r, emit)
}

// ConflictShow implements api.Service.
func (f *Fake) ConflictShow(_ context.Context, r api.ConflictRequest) (api.ConflictDetail, error) {
	if f.OnConflict == nil {
		return api.ConflictDetail{}, errUnset
	}
	return f.OnConflict(r)
}

// ConflictResolve implements api.Service.
func (f *Fake) ConflictResolve(_ context.Context, r api.ResolveRequest, with io.Reader) (api.ResolveResult, error) {
	if f.OnResolve == nil {
		return api.ResolveResult{}, errUnset
	}
	return f.OnResolve(r, with)
}

// Nodes implements api.Service.
func (f *Fake) Nodes(context.Context) ([]api.ClusterMember, error) {
	if f.OnNodes == nil {
		return nil, errUnset
	}
	return f.OnNodes()
}

// Join implements api.Service.
func (f *Fake) Join(_ context.Context, r api.JoinRequest) (api.JoinResult, error) {
	if f.OnJoin == nil {
		return api.JoinResult{}, errUnset
	}
	return f.OnJoin(r)
}

// Invite implements api.Service.
func (f *Fake) Invite(_ context.Context, r api.InviteRequest) (api.Invite, error) {
	if f.OnInvite == nil {
		return api.Invite{}, errUnset
	}
	return f.OnInvite(r)
}

// Recover implements api.Service.
func (f *Fake) Recover(_ context.Context, r api.RecoverRequest) (api.RecoverResult, error) {
	if f.OnRecover == nil {
		return api.RecoverResult{}, errUnset
	}
	return f.OnRecover(r)
}

// Events implements api.Service.
func (f *Fake) Events(ctx context.Context, r api.EventsRequest, emit func([]api.Event) error) error {
	if f.OnEvents == nil {
		return errUnset
	}
	return f.OnEvents(ctx, r, emit)
}

// Why implements api.Service.
func (f *Fake) Why(_ context.Context, r api.WhyRequest) (api.WhyResult, error) {
	if f.OnWhy == nil {
		return api.WhyResult{}, errUnset
	}
	return f.OnWhy(r)
}

// Trace implements api.Service.
func (f *Fake) Trace(_ context.Context, r api.TraceRequest) ([]api.Step, error) {
	if f.OnTrace == nil {
		return nil, errUnset
	}
	return f.OnTrace(r)
}

// Doctor implements api.Service.
func (f *Fake) Doctor(_ context.Context, r api.DoctorRequest) (api.DoctorReport, error) {
	if f.OnDoctor == nil {
		return api.DoctorReport{}, errUnset
	}
	return f.OnDoctor(r)
}

// GC implements api.Service.
func (f *Fake) GC(_ context.Context, r api.GCRequest) (api.GCResult, error) {
	if f.OnGC == nil {
		return api.GCResult{}, errUnset
	}
	return f.OnGC(r)
}

// Space implements api.Service.
func (f *Fake) Space(_ context.Context, r api.SpaceRequest) (api.Space, error) {
	if f.OnSpace == nil {
		return api.Space{}, errUnset
	}
	return f.OnSpace(r)
}

// RemoteAdd implements api.Service. It always fails.
func (*Fake) RemoteAdd(context.Context, api.RemoteAddRequest) (api.RemoteAddResult, error) {
	return api.RemoteAddResult{}, errUnset
}

// RemoteRemove implements api.Service. It always fails.
func (*Fake) RemoteRemove(context.Context, api.RemoteRemoveRequest) (api.RemoteRemoveResult, error) {
	return api.RemoteRemoveResult{}, errUnset
}

var _ api.Service = (*Fake)(nil)

// HistoryAnswers holds a Fake's handlers for history requests.
type HistoryAnswers struct {
	OnShow func(api.ShowRequest, func(api.ShowItem) error) error
	OnDiff func(api.DiffRequest, func(api.DiffItem) error) error
	OnTree func(api.TreeRequest, func(api.TreeItem) error) error
	OnTag  func(api.TagRequest) (api.Tag, error)
	OnTags func(api.TagsRequest) ([]api.Tag, error)

	OnRetention func(api.RetentionRequest, func(api.RevisionDecision) error) (api.RetentionResult, error)
}

// Retention implements api.Service.
func (f *HistoryAnswers) Retention(_ context.Context, r api.RetentionRequest, emit func(api.RevisionDecision) error) (api.RetentionResult, error) {
	if f.OnRetention == nil {
		return api.RetentionResult{}, errUnset
	}
	return f.OnRetention(r, emit)
}

// Show implements api.Service.
func (f *HistoryAnswers) Show(_ context.Context, r api.ShowRequest, emit func(api.ShowItem) error) error {
	if f.OnShow == nil {
		return errUnset
	}
	return f.OnShow(r, emit)
}

// Diff implements api.Service.
func (f *HistoryAnswers) Diff(_ context.Context, r api.DiffRequest, emit func(api.DiffItem) error) error {
	if f.OnDiff == nil {
		return errUnset
	}
	return f.OnDiff(r, emit)
}

// Tree implements api.Service.
func (f *HistoryAnswers) Tree(_ context.Context, r api.TreeRequest, emit func(api.TreeItem) error) error {
	if f.OnTree == nil {
		return errUnset
	}
	return f.OnTree(r, emit)
}

// Tag implements api.Service.
func (f *HistoryAnswers) Tag(_ context.Context, r api.TagRequest) (api.Tag, error) {
	if f.OnTag == nil {
		return api.Tag{}, errUnset
	}
	return f.OnTag(r)
}

// Tags implements api.Service.
func (f *HistoryAnswers) Tags(_ context.Context, r api.TagsRequest) ([]api.Tag, error) {
	if f.OnTags == nil {
		return nil, errUnset
	}
	return f.OnTags(r)
}

// NodeRemove implements api.Service.
func (f *Fake) NodeRemove(_ context.Context, r api.NodeRemoveRequest) (api.NodeRemoveResult, error) {
	if f.OnNodeRemove == nil {
		return api.NodeRemoveResult{}, errUnset
	}
	return f.OnNodeRemove(r)
}

// NodeSet implements api.Service.
func (f *Fake) NodeSet(_ context.Context, r api.NodeSetRequest) (api.NodeSetResult, error) {
	if f.OnNodeSet == nil {
		return api.NodeSetResult{}, errUnset
	}
	return f.OnNodeSet(r)
}

// NodeLead implements api.Service.
func (f *Fake) NodeLead(_ context.Context, r api.NodeLeadRequest) (api.NodeLeadResult, error) {
	if f.OnNodeLead == nil {
		return api.NodeLeadResult{}, errUnset
	}
	return f.OnNodeLead(r)
}

// Backup implements api.Service.
func (f *Fake) Backup(_ context.Context, _ api.BackupRequest, start func(api.BackupInfo) io.Writer) (api.BackupResult, error) {
	if f.OnBackup == nil {
		return api.BackupResult{}, errUnset
	}
	return f.OnBackup(start)
}
