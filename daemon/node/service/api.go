package service

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Service implements api.Service by delegating each request to the component
// that handles it. All fields are required.
type Service struct {
	api.FolderService
	api.HistoryService
	api.PurgeService
	api.ConflictService
	api.RemoteService
	Reporter
	Waiter
	Tracer
	EventSource
	Diagnostics
	MemberLister
	Inviter
	Joiner
	MemberAdmin
	UsageReporter
	Pruner
	Collector
	Verifier
	BackupWriter
}

var _ api.Service = (*Service)(nil)

// Reporter reports the sync state of folders and paths.
type Reporter interface {
	Status(ctx context.Context, r api.StatusRequest) (api.Status, error)
	Why(ctx context.Context, r api.WhyRequest) (api.WhyResult, error)
}

// Waiter waits for folders to be in sync.
type Waiter interface {
	Wait(ctx context.Context, r api.WaitRequest) (api.WaitResult, error)
}

// Tracer reports the sync steps of a path.
type Tracer interface {
	Trace(ctx context.Context, r api.TraceRequest) ([]api.Step, error)
}

// EventSource streams events.
type EventSource interface {
	Events(ctx context.Context, r api.EventsRequest, emit func([]api.Event) error) error
}

// Diagnostics checks the node for common problems.
type Diagnostics interface {
	Doctor(ctx context.Context, r api.DoctorRequest) (api.DoctorReport, error)
}

// MemberLister lists the members.
type MemberLister interface {
	Nodes(ctx context.Context) ([]api.ClusterMember, error)
}

// Inviter issues join tokens.
type Inviter interface {
	Invite(ctx context.Context, r api.InviteRequest) (api.Invite, error)
}

// Joiner applies join tokens to this node.
type Joiner interface {
	Join(ctx context.Context, r api.JoinRequest) (api.JoinResult, error)
}

// MemberAdmin changes the membership.
type MemberAdmin interface {
	NodeRemove(ctx context.Context, r api.NodeRemoveRequest) (api.NodeRemoveResult, error)
	NodeSet(ctx context.Context, r api.NodeSetRequest) (api.NodeSetResult, error)
	NodeLead(ctx context.Context, r api.NodeLeadRequest) (api.NodeLeadResult, error)
	Recover(ctx context.Context, r api.RecoverRequest) (api.RecoverResult, error)
}

// UsageReporter reports disk usage.
type UsageReporter interface {
	Space(ctx context.Context, r api.SpaceRequest) (api.Space, error)
}

// Pruner evaluates retention policies.
type Pruner interface {
	Retention(ctx context.Context, r api.RetentionRequest, emit func(api.RevisionDecision) error) (api.RetentionResult, error)
}

// Collector collects garbage.
type Collector interface {
	GC(ctx context.Context, r api.GCRequest) (api.GCResult, error)
}

// Verifier verifies stored data.
type Verifier interface {
	Verify(ctx context.Context, r api.VerifyRequest, emit func(api.VerifyItem) error) (api.VerifyResult, error)
}

// BackupWriter creates backups.
type BackupWriter interface {
	Backup(ctx context.Context, r api.BackupRequest, start func(api.BackupInfo) io.Writer) (api.BackupResult, error)
}
