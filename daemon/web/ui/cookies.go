package ui

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
)

// Safari deletes the storage of a site that has not been used for a week, but keeps the cookies that a server has set.
// A paired browser therefore has a copy of its token in two cookies, each of which is useless without the other:
//
//   - The key cookie is random. Its prefix __Host- keeps other hosts of the domain from planting a pairing, but also
//     has the browser send it with every request to any port of this host. It is not HttpOnly, because the page must
//     be able to forget the pairing while the server cannot be reached.
//   - The token cookie has the token, encrypted with that key. It is HttpOnly, and is sent only to recallPath, which
//     keeps it out of the requests that other services on this host get in ordinary use.
//
// The server stores nothing. See "Staying paired" in docs/design/security.md for the limits.

const (
	// The names end in the site's port, so that two sites on one host do not overwrite each other's cookies.
	// static/lib/cookies.js knows the first name too.
	keyCookiePrefix   = "__Host-lockstep-key-"
	tokenCookiePrefix = "__Secure-lockstep-token-"
	recallPath        = apiPrefix + "recall"
	// cookieLifetime is the longest that browsers allow.
	cookieLifetime = 400 * 24 * time.Hour
)

var (
	errNoCookiesHere = newError(http.StatusForbidden,
		"only the public site's own page can keep a pairing in cookies, and only over HTTPS", "")
	errNotRemembered = newError(http.StatusUnauthorized, "this browser has no pairing in its cookies", "")
)

type rememberResponse struct{}

func (handlers) remember(context.Context, emptyRequest) (rememberResponse, error) {
	return rememberResponse{}, errNoCookiesHere
}

func (handlers) recall(context.Context, emptyRequest) (loginResponse, error) {
	return loginResponse{}, errNoCookiesHere
}

// remember sets or renews a device's cookies. A login's token is its password, which signing out does not end, so a
// login only loses the cookies of whoever used the browser before.
func (publicDoor) remember(ctx context.Context, _ emptyRequest) (rememberResponse, error) {
	cookies, err := pairingCookiesOf(ctx)
	if err != nil {
		return rememberResponse{}, err
	}
	if !callerOf(ctx).Node.(*access.Session).IsPaired() {
		cookies.set("", "", -1)
		return rememberResponse{}, nil
	}
	return rememberResponse{}, cookies.store(bearerOf(cookies.request.Header.Get("Authorization")))
}

// recall returns the token in the cookies, if it works. It leaves those of a suspended device, which may be resumed.
func (d publicDoor) recall(ctx context.Context, _ emptyRequest) (loginResponse, error) {
	cookies, err := pairingCookiesOf(ctx)
	if err != nil {
		return loginResponse{}, err
	}
	token, err := cookies.load()
	if err != nil {
		return loginResponse{}, err
	}
	session, err := d.shares.Session(token)
	if err != nil {
		return loginResponse{}, refusal(ctx, err, "the pairing in this browser's cookies is not valid")
	}
	if !session.IsPaired() {
		return loginResponse{}, errNotRemembered
	}
	return loginResponse{token}, nil
}

// pairingCookies reads the two cookies from a request, and sets them in its response.
type pairingCookies struct {
	request  *http.Request
	response http.ResponseWriter
	port     string
}

type cookiesKey struct{}

// withCookies marks an operation that calls pairingCookiesOf.
func withCookies(op *huma.Operation) {
	op.Middlewares = append(op.Middlewares, func(ctx huma.Context, next func(huma.Context)) {
		r, w := humago.Unwrap(ctx)
		next(huma.WithValue(ctx, cookiesKey{}, pairingCookies{request: r, response: w}))
	})
}

// pairingCookiesOf fails unless the request comes from a page of this site, over HTTPS. SameSite is not enough, because
// it takes other ports and other hosts of the domain for the same site.
func pairingCookiesOf(ctx context.Context) (pairingCookies, error) {
	c := ctx.Value(cookiesKey{}).(pairingCookies)
	origin := gateway.VisitOf(ctx).Origin()
	site, err := url.Parse(origin)
	if err != nil || site.Scheme != "https" {
		return pairingCookies{}, errNoCookiesHere
	}
	relation := c.request.Header.Get("Sec-Fetch-Site") // Safari before 16.4 sends none.
	isForeign := relation != "" && relation != "same-origin"
	if isForeign || c.request.Header.Get("Origin") != origin {
		return pairingCookies{}, errNoCookiesHere
	}
	c.port = cmp.Or(site.Port(), "443")
	return c, nil
}

// key returns the value of the key cookie, or "" if there is none that store could have made.
func (c pairingCookies) key() string {
	cookie, err := c.request.Cookie(keyCookiePrefix + c.port)
	if err != nil || len(cookie.Value) < minTokenLength {
		return ""
	}
	return cookie.Value
}

// store keeps the browser's key. With a new key each time, two tabs that load at once could leave the key cookie of
// one answer and the token cookie of the other.
func (c pairingCookies) store(token string) error {
	key := cmp.Or(c.key(), rand.Text())
	aead, err := cookieCipher(key)
	if err != nil {
		return err
	}
	sealed := aead.Seal(nil, nil, []byte(token), nil)
	c.set(key, base64.RawURLEncoding.EncodeToString(sealed), int(cookieLifetime.Seconds()))
	return nil
}

// load returns the token, or errNotRemembered. It tries each token cookie, because another host of the domain can add
// one of the same name.
func (c pairingCookies) load() (string, error) {
	key := c.key()
	if key == "" {
		return "", errNotRemembered
	}
	aead, err := cookieCipher(key)
	if err != nil {
		return "", err
	}
	for _, cookie := range c.request.CookiesNamed(tokenCookiePrefix + c.port) {
		sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
		if err != nil {
			continue
		}
		if token, err := aead.Open(nil, nil, sealed, nil); err == nil {
			return string(token), nil
		}
	}
	return "", errNotRemembered
}

// set sends both cookies. maxAge is in seconds, and a negative one deletes them.
func (c pairingCookies) set(key, sealed string, maxAge int) {
	http.SetCookie(c.response, &http.Cookie{
		Name: keyCookiePrefix + c.port, Value: key, Path: "/",
		MaxAge: maxAge, Secure: true, SameSite: http.SameSiteStrictMode,
	})
	http.SetCookie(c.response, &http.Cookie{
		Name: tokenCookiePrefix + c.port, Value: sealed, Path: recallPath,
		MaxAge: maxAge, Secure: true, SameSite: http.SameSiteStrictMode, HttpOnly: true,
	})
}

func cookieCipher(key string) (cipher.AEAD, error) {
	sum := sha256.Sum256([]byte(key))
	block, err := aes.NewCipher(sum[:])
	if err != nil {
		return nil, fmt.Errorf("make the cipher for a cookie: %w", err)
	}
	return cipher.NewGCMWithRandomNonce(block)
}
