package ui

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/daemon/web/nextcloud"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// An app signs in through a browser, by Nextcloud's login flow v2. Anyone can begin that, so it stores nothing:
//
//  1. The app gets a new random token, and the URL of a page. The URL has a signed ticket with the token's hash.
//  2. The person opens that page in a paired browser, and agrees. That adds an app whose password has this hash.
//  3. The app polls with its token. Once the token works as a password, the app gets it back, with the user name.

const (
	// connectLifetime is how long the person has to agree.
	connectLifetime = 20 * time.Minute
	// maxAppName limits the characters of what an app calls itself, and maxPollBytes the body of a poll.
	maxAppName   = 60
	maxPollBytes = 1 << 10
)

var errConnectExpired = newError(http.StatusForbidden, "this request has expired", "sign in again in the app")

// connectTicket is an app's request to sign in.
type connectTicket struct {
	Password id.Digest `json:"password"` // its hash
	App      string    `json:"app"`
	Address  string    `json:"address"`
	Time     time.Time `json:"time"`
}

type connectRequest struct {
	Ticket string `json:"ticket"`
	Name   string `json:"name,omitempty" doc:"The name of the new device. Only connect/approve reads it."`
}

type connectResponse struct {
	App         string    `json:"app" doc:"What the app calls itself, which anyone can choose."`
	Address     string    `json:"address" doc:"The network from which the app has asked."`
	SameAddress bool      `json:"same_address" doc:"Whether this browser is in that network."`
	Time        time.Time `json:"time"`
}

type connectedResponse struct{}

// registerConnect adds the app's steps. The browser's are part of the files API.
func (d publicDoor) registerConnect(mux *http.ServeMux) {
	mux.HandleFunc("POST "+nextcloud.SignInPath, d.beginConnect)
	mux.HandleFunc("POST "+nextcloud.SignInPath+"/poll", d.pollConnect)
}

func (d publicDoor) beginConnect(w http.ResponseWriter, r *http.Request) {
	visit := gateway.VisitOf(r.Context())
	token := rand.Text()
	request := connectTicket{
		Password: id.Sum([]byte(token)), App: appName(r.UserAgent()), Address: visit.Client(), Time: time.Now(),
	}
	signed, err := sign(d.key, "", request)
	if err != nil {
		toAPIError(err).write(w)
		return
	}
	nextcloud.WriteJSON(w, http.StatusOK, map[string]any{
		"login": visit.Origin() + "/#/connect/" + signed,
		"poll":  map[string]any{"token": token, "endpoint": visit.Origin() + nextcloud.SignInPath + "/poll"},
	})
}

// desktopAgent matches the usual User-Agent of Nextcloud's desktop client, and captures the operating system.
var desktopAgent = regexp.MustCompile(`^Mozilla/5\.0 \((\w+)\) mirall/`)

// appName shortens a User-Agent to what can be shown. For this request, some apps send the name of their device.
func appName(userAgent string) string {
	if match := desktopAgent.FindStringSubmatch(userAgent); match != nil {
		userAgent = "Nextcloud on " + match[1]
	}
	var name []rune
	for _, r := range strings.ToValidUTF8(userAgent, "") {
		if unicode.IsGraphic(r) && len(name) < maxAppName {
			name = append(name, r)
		}
	}
	return strings.TrimSpace(string(name))
}

// pollConnect does not count a wrong token as a guess, because an app sends its own every second until it is right.
func (d publicDoor) pollConnect(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxPollBytes)
	token := r.PostFormValue("token")
	user, err := d.shares.UserOfApp(token)
	if err != nil {
		w.WriteHeader(http.StatusNotFound) // Android's app stops polling if there is a body.
		return
	}
	origin := gateway.VisitOf(r.Context()).Origin()
	nextcloud.WriteJSON(w, http.StatusOK, map[string]any{"server": origin, "loginName": user, "appPassword": token})
}

// openConnect checks a ticket, and returns it with the session that has opened it. It works only on the public site.
func (h filesAPI) openConnect(ctx context.Context, r connectRequest) (connectTicket, *access.Session, error) {
	session, isPublic := callerOf(ctx).Node.(*access.Session)
	t, isValid := verify[connectTicket](h.door.signer(), r.Ticket)
	if !isPublic || !isValid || time.Since(t.Value.Time) > connectLifetime {
		return connectTicket{}, nil, errConnectExpired
	}
	return t.Value, session, nil
}

func (h filesAPI) showConnect(ctx context.Context, r connectRequest) (connectResponse, error) {
	t, _, err := h.openConnect(ctx, r)
	if err != nil {
		return connectResponse{}, err
	}
	isSame := t.Address == gateway.VisitOf(ctx).Client()
	return connectResponse{App: t.App, Address: t.Address, SameAddress: isSame, Time: t.Time}, nil
}

func (h filesAPI) approveConnect(ctx context.Context, r connectRequest) (connectedResponse, error) {
	t, session, err := h.openConnect(ctx, r)
	if err != nil {
		return connectedResponse{}, err
	}
	err = session.AddApp(ctx, r.Name, t.Password)
	if errors.Is(err, access.ErrPasswordUsed) {
		return connectedResponse{}, errConnectExpired
	}
	return connectedResponse{}, err
}
