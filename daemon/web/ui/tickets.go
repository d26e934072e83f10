package ui

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// ticketLifetime covers a long video with pauses, for which a browser asks range by range. Each use checks the
// ticket's owner and its file again.
const ticketLifetime = 12 * time.Hour

var errBadTicket = newError(http.StatusForbidden, "the link has expired or is not valid", "start the download again")

// signer is the key for tickets. The empty one accepts none.
type signer string

// ticket is a value that a client holds for the server, and can read but not change.
type ticket[T any] struct {
	Owner  string    `json:"owner,omitempty"`
	Issued time.Time `json:"issued"`
	Value  T         `json:"value"`
}

// sign returns a URL-safe ticket, MAC.DATA, that is valid for ticketLifetime.
func sign[T any](key signer, owner string, value T) (string, error) {
	data, err := json.Marshal(ticket[T]{owner, time.Now().UTC(), value})
	if err != nil {
		return "", fmt.Errorf("encode a ticket: %w", err)
	}
	body := base64.RawURLEncoding.EncodeToString(data)
	return mac[T](key, body) + "." + body, nil
}

// verify returns a ticket if it is authentic and has not expired.
func verify[T any](key signer, text string) (t ticket[T], ok bool) {
	sum, body, _ := strings.Cut(text, ".")
	if key == "" || !hmac.Equal([]byte(sum), []byte(mac[T](key, body))) {
		return t, false
	}
	data, err := base64.RawURLEncoding.DecodeString(body)
	if err != nil {
		return t, false
	}
	if err := json.Unmarshal(data, &t); err != nil {
		return t, false
	}
	return t, time.Since(t.Issued) <= ticketLifetime
}

// mac covers the name of T, so that a ticket serves only the purpose for which it was issued.
func mac[T any](key signer, body string) string {
	h := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(h, "%T.%s", new(T), body)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

type ticketRequest struct {
	Ticket string `path:"ticket"`
}

// getSigned registers a download whose URL ends in a ticket. If serve fails, it must have sent nothing.
func getSigned[T any](
	web huma.API, entry door, name, summary string, types []string,
	serve func(http.ResponseWriter, *http.Request, T) error,
) {
	op := operation(http.MethodGet, name, summary, withoutToken)
	op.Path += "/{ticket}"
	op.Responses = map[string]*huma.Response{"200": {Content: map[string]*huma.MediaType{}}}
	for _, mediaType := range types {
		op.Responses["200"].Content[mediaType] = &huma.MediaType{}
	}
	huma.Register(web, op, func(ctx context.Context, in *ticketRequest) (*huma.StreamResponse, error) {
		t, ok := verify[T](entry.signer(), in.Ticket)
		if !ok {
			return nil, entry.refuseTicket(ctx)
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			r, w := humago.Unwrap(c)
			entry.readmit(w, r, t.Owner, t.Issued, func(w http.ResponseWriter, r *http.Request) {
				if err := serve(w, r, t.Value); err != nil {
					toAPIError(err).write(w)
				}
			})
		}}, nil
	})
}
