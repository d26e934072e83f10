package control

import (
	"context"
	"time"
)

// NodeRemoveRequest removes a node from the cluster. Name is the node's name or at least 8
// digits of its ID.
type NodeRemoveRequest struct {
	Name string `json:"name"`
	// Force removes the node even if it may have the only copy of some versions.
	Force  bool `json:"force,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
}

// NodeRemoveResult describes the node that was removed, or would be in a dry run.
type NodeRemoveResult struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Voter is true if the node was a voter. Another node is promoted if possible.
	Voter bool `json:"voter"`
	// Only names the folders for which no other online node is known to be as up to date.
	Only []string `json:"only"`
	// History names the folders for which it may have the only copy of old versions, because
	// nodes that join or catch up fetch only current ones. They are copied to this node before
	// the removal.
	History []string `json:"history"`
	DryRun  bool     `json:"dry_run"`
}

// NodeRoleRequest promotes or demotes a node.
type NodeRoleRequest struct {
	Name string `json:"name"`
	Vote bool   `json:"vote"`
}

// NodeRoleResult reports a node's current role.
type NodeRoleResult struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Role is "voter" or "learner". A promotion may be delayed, because the number of voters is
	// kept odd and a new voter must have been online for a few seconds.
	Role string `json:"role"`
}

// NodeLeadRequest transfers leadership to the voter To, or to any voter if To is empty.
type NodeLeadRequest struct {
	To string `json:"to,omitempty"`
}

// NodeLeadResult identifies the new leader.
type NodeLeadResult struct {
	Leader string `json:"leader"`
	ID     string `json:"id"`
}

// InviteRequest creates a join token.
type InviteRequest struct {
	Role string        `json:"role"` // "auto", "voter" or "learner"
	TTL  time.Duration `json:"ttl_ns"`
}

// Invite is a single-use join token.
type Invite struct {
	Token   string    `json:"token"`
	Role    string    `json:"role"`
	Expires time.Time `json:"expires"`
}

// RecoverRequest makes the node the only member of its cluster.
type RecoverRequest struct {
	DryRun bool `json:"dry_run,omitempty"`
}

// RecoverResult names the members that recovery excludes from the cluster.
type RecoverResult struct {
	Others []string `json:"others"`
	DryRun bool     `json:"dry_run"`
}

// NodeRemove implements Service.
func (c *Client) NodeRemove(ctx context.Context, r NodeRemoveRequest) (v NodeRemoveResult, err error) {
	return v, c.call(ctx, "POST", "/v1/node/rm", r, &v, storeTimeout)
}

// NodeRole implements Service.
func (c *Client) NodeRole(ctx context.Context, r NodeRoleRequest) (v NodeRoleResult, err error) {
	return v, c.call(ctx, "POST", "/v1/node/role", r, &v, 2*c.Timeout)
}

// Recover implements Service.
func (c *Client) Recover(ctx context.Context, r RecoverRequest) (v RecoverResult, err error) {
	err = c.call(ctx, "POST", "/v1/recover", r, &v, c.Timeout)
	return v, err
}

// NodeLead implements Service.
func (c *Client) NodeLead(ctx context.Context, r NodeLeadRequest) (v NodeLeadResult, err error) {
	return v, c.call(ctx, "POST", "/v1/node/lead", r, &v, c.Timeout)
}

// Nodes implements Service.
func (c *Client) Nodes(ctx context.Context) (v []ClusterMember, err error) {
	return v, c.call(ctx, "GET", "/v1/node", nil, &v, c.Timeout)
}

// Invite implements Service.
func (c *Client) Invite(ctx context.Context, r InviteRequest) (v Invite, err error) {
	return v, c.call(ctx, "POST", "/v1/invite", r, &v, c.Timeout)
}
