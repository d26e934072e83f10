package ui

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
)

const (
	// smallBody is the size in bytes up to which a request is not gateway.AppLargeCalls.
	smallBody = 8 << 10
	// maxBodyTokens has room for the longest list of paths that a request can have.
	maxBodyTokens = 25_000
)

var (
	errTooManyGuesses = newError(http.StatusTooManyRequests,
		"this password or code is wrong, like too many others from your address", "check it, and try again")
	errTooManyRequests = newError(http.StatusTooManyRequests,
		"there are too many requests at once", "try again in a few minutes")
)

// NewPublic returns the files app for devices and logins. It works only as the App of a gateway, which sets the
// security headers. It has no way to the node but through shares.
func NewPublic(shares *access.Shares) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", serveStatic)
	// The key is never stored, so a restart ends all tickets.
	entry := publicDoor{shares: shares, key: signer(rand.Text()), signOuts: &sync.Map{}}
	registerPublic(mux, entry)
	registerUploads(mux, entry, shares.Uploads())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		mux.ServeHTTP(w, r)
	})
}

// registerPublic adds the operations of the public site to mux, and returns their description.
func registerPublic(mux *http.ServeMux, entry publicDoor) *huma.OpenAPI {
	limited := huma.Format{Marshal: huma.DefaultJSONFormat.Marshal, Unmarshal: unmarshalLimited}
	web := newAPI(mux, entry, limited)
	newFilesAPI(entry).register(web)
	registerSite(web, siteResponse{Public: true}, entry)
	entry.registerConnect(mux)
	return web.OpenAPI()
}

// PublicOperations returns the path of each operation that NewPublic serves, relative to /api/v1/ and in no order.
func PublicOperations() []string {
	var names []string
	for path := range registerPublic(http.NewServeMux(), publicDoor{}).Paths {
		names = append(names, strings.TrimPrefix(path, apiPrefix))
	}
	return names
}

// unmarshalLimited refuses JSON with very many values. Validation builds a tree of them, which can take a hundred
// times the memory of the text.
func unmarshalLimited(data []byte, v any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber() // A number that is out of range must not end the count.
	for range maxBodyTokens {
		if _, err := decoder.Token(); err != nil {
			return json.Unmarshal(data, v) // It checks the syntax before it builds anything.
		}
	}
	return errors.New("the request has too many values")
}

// publicDoor admits devices and logins. It admits nobody by cookies or Basic credentials, which a browser would also
// send for other sites.
type publicDoor struct {
	shares *access.Shares
	key    signer
	// signOuts has the time.Time at which each owner last signed out. A login outlasts that, but the tickets in the
	// browser's list of downloads must not.
	signOuts *sync.Map
}

func (d publicDoor) signer() signer { return d.key }

func (d publicDoor) admit(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
	session, err := d.shares.Session(bearerOf(r.Header.Get("Authorization")))
	if err != nil {
		w.Header().Set("WWW-Authenticate", "Bearer")
		refusal(r.Context(), err, "the token is missing or not valid").write(w)
		return
	}
	renewTokenCookie(w, r, session)
	serveSession(w, r, session, next)
}

func (d publicDoor) readmit(w http.ResponseWriter, r *http.Request, owner string, issued time.Time, next http.HandlerFunc) {
	if signedOut, ok := d.signOuts.Load(owner); ok && issued.Before(signedOut.(time.Time)) {
		errBadTicket.write(w)
		return
	}
	session, err := d.shares.Resume(owner)
	if err != nil {
		errBadTicket.write(w)
		return
	}
	serveSession(w, r, session, next)
}

func (publicDoor) refuseTicket(ctx context.Context) error {
	if gateway.VisitOf(ctx).CountGuess() {
		return errTooManyGuesses
	}
	return errBadTicket
}

// refusal answers a failed admission, with the message wrong if the secret was never right. Only that is a guess,
// because a phone may keep trying one that was revoked.
func refusal(ctx context.Context, err error, wrong string) *apiError {
	switch {
	case errors.Is(err, access.ErrSuspended):
		paused := newError(http.StatusUnauthorized, "this access is paused, and has not been resumed yet", "")
		paused.body.Cause = reason.OwnerSuspended()
		return paused
	case errors.Is(err, access.ErrEnded):
		return newError(http.StatusUnauthorized, "this access has expired or was withdrawn", "")
	case !errors.Is(err, access.ErrDenied):
		return newError(access.HTTPStatus(err), access.PublicText(err), "")
	case gateway.VisitOf(ctx).CountGuess():
		return errTooManyGuesses
	}
	return newError(http.StatusUnauthorized, wrong, "")
}

func serveSession(w http.ResponseWriter, r *http.Request, session *access.Session, next http.HandlerFunc) {
	ctx := withCaller(r.Context(), caller{Owner: session.Owner(), Node: session, lacksHistory: !session.HasHistory()})
	if !gateway.VisitOf(ctx).InTurn(ctx, session, activityOf(r), func() { next(w, r.WithContext(ctx)) }) {
		errTooManyRequests.write(w)
	}
}

// activityOf goes by the route that a request has matched, so the spelling of its URL does not matter.
func activityOf(r *http.Request) gateway.Activity {
	_, route, _ := strings.Cut(r.Pattern, apiPrefix)
	name, _, _ := strings.Cut(route, "/")
	switch {
	case name == "zip":
		return gateway.AppZips
	case name == "content", name == "uploads", name == "arrange":
		return gateway.AppTransfers
	case name == "compare", name == "zip-link", route == "conflicts/draft", route == "conflicts/merge",
		r.ContentLength < 0, r.ContentLength > smallBody:
		return gateway.AppLargeCalls
	}
	return gateway.AppCalls
}

func (d publicDoor) login(ctx context.Context, r loginRequest) (loginResponse, error) {
	token, err := d.shares.SignIn(r.User, r.Password)
	if err != nil {
		return loginResponse{}, refusal(ctx, err, "the user name or password is wrong")
	}
	return loginResponse{token}, nil
}

func (d publicDoor) pair(ctx context.Context, r pairRequest) (pairResponse, error) {
	token, name, err := d.shares.Pair(ctx, r.Code)
	if err != nil {
		return pairResponse{}, refusal(ctx, err, "this code is wrong, has expired or was already used")
	}
	return pairResponse{Token: token, Name: name}, nil
}

func (d publicDoor) signOut(ctx context.Context, _ emptyRequest) (signOutResponse, error) {
	session := callerOf(ctx).Node.(*access.Session)
	d.signOuts.Store(session.Owner(), time.Now())
	gateway.VisitOf(ctx).Outlast(ctx, session)
	warnings, err := session.SignOut(ctx)
	return signOutResponse{Warnings: warnings}, err
}

func (publicDoor) session(ctx context.Context, _ emptyRequest) (sessionResponse, error) {
	about, err := callerOf(ctx).Node.(*access.Session).Describe(ctx)
	if err != nil {
		return sessionResponse{}, refusal(ctx, err, "the token is not valid")
	}
	res := sessionResponse{
		Kind: about.Kind, Name: about.Name, Person: about.Person, Change: about.Change,
		Problems: []sessionProblem{}, Folders: []sessionFolder{},
	}
	for _, problem := range about.Problems {
		res.Problems = append(res.Problems, sessionProblem(problem))
	}
	for _, alert := range about.Alerts {
		res.Alerts = append(res.Alerts, sessionAlert(alert))
	}
	for _, folder := range about.Folders {
		res.Folders = append(res.Folders, sessionFolder(folder))
	}
	return res, nil
}
