package api

import "time"

// Operations on the invites that are still open.
var (
	OpInvites = unary[InvitesRequest, []OpenInvite](Operation{
		Name: "invite/ls", Timeout: quickTimeout,
		Summary: "List the invites that can still be used",
		Web:     true,
	})
	// OpInviteRevoke returns the invites that were usable until then.
	OpInviteRevoke = unary[InviteRevokeRequest, []OpenInvite](Operation{
		Name: "invite/revoke", Timeout: storeTimeout,
		Summary: "Make one or all invites unusable",
		Web:     true,
	})
)

// InvitesRequest asks for the invites that can still be used, oldest first.
type InvitesRequest struct{}

// OpenInvite is an invite that can still be used. The cluster does not store its token.
type OpenInvite struct {
	ID string `json:"id"`
	// Node names the machine that created it.
	Node    string    `json:"node"`
	Role    string    `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
}

// InviteRevokeRequest makes invites unusable. Exactly one of its fields must be set.
type InviteRevokeRequest struct {
	// Invite is an invite's ID or token.
	Invite string `json:"invite,omitempty"`
	All    bool   `json:"all,omitempty"`
}

// AdmittedNode is a machine that joined with an invite from a removed machine, or from another AdmittedNode.
type AdmittedNode struct {
	Name      string `json:"name"`
	ID        string `json:"id"`
	InvitedBy string `json:"invited_by"`
	// Invited is when the invite was created.
	Invited time.Time `json:"invited"`
}
