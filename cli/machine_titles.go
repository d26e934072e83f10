package cli

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// membersOf returns the members for the sake of their titles, or none if the daemon does not tell them promptly.
func membersOf(ctx context.Context, svc api.Service) []api.ClusterMember {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	members, _ := api.OpNodes.Call(ctx, svc, api.NodesRequest{}) // The names will do.
	return members
}

// machineTitlesOf returns the titles of present and former members. Commands accept a title in place of a name.
func machineTitlesOf(ctx context.Context, svc api.Service) spelling.Titles {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	st, _ := api.OpStatus.Call(ctx, svc, api.StatusRequest{Background: true}) // The names will do.
	return st.Cluster.Titles
}
