package gateway

import (
	"context"
	"net/http"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

// Visit lets Options.App apply the gateway's limits to one request. Only the app knows where its secret is.
type Visit struct {
	server *Server
	from   caller
}

type visitKey struct{}

// VisitOf returns the Visit of a request to Options.App.
func VisitOf(ctx context.Context) Visit { return ctx.Value(visitKey{}).(Visit) }

func (s *Server) withVisit(r *http.Request, from caller) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), visitKey{}, Visit{s, from}))
}

// Client returns the address of the client, or its network for IPv6.
func (v Visit) Client() string { return strings.TrimSuffix(v.from.client.String(), "/32") }

// Origin returns the origin at which the client has reached this site, without a final slash. The client may have
// chosen it, so it is only for answers to that client.
func (v Visit) Origin() string { return v.from.origin }

// CountGuess records a wrong secret, and reports whether the client has already tried too many.
func (v Visit) CountGuess() (tooMany bool) { return v.server.countGuess(v.from) }

// InTurn calls answer when it is the turn of a request that session has made. It returns false if it has waited in
// vain. The connection is closed if the session ends meanwhile.
func (v Visit) InTurn(ctx context.Context, session *access.Session, work Activity, answer func()) bool {
	share := session.ID()
	connlimit.Keep(ctx, connlimit.Holder{Credential: string(share[:]), From: v.from.client, HasEnded: session.HasEnded})
	return v.server.turns.run(ctx, []queueKey{{activity: work, share: share}}, answer)
}

// Outlast keeps the connection open even if session ends. It is for a request that ends the session itself, and whose
// answer would otherwise be lost.
func (v Visit) Outlast(ctx context.Context, session *access.Session) {
	share := session.ID()
	connlimit.Keep(ctx, connlimit.Holder{Credential: string(share[:]), From: v.from.client})
}
