package public

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

const (
	queryTimeout = 20 * time.Second
	orderTimeout = 3 * time.Minute
	// addressProfile is the only profile in which Let's Encrypt certifies an IP address.
	addressProfile = "shortlived"
)

// authority is an ACME server.
type authority struct {
	Directory string `json:"directory"`
	Root      string `json:"root,omitempty"` // PEM
	Email     string `json:"email,omitempty"`
}

// roots returns nil for those of the system.
func (a authority) roots() *x509.CertPool {
	if a.Root == "" {
		return nil
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(a.Root))
	return pool
}

// client returns a client for the questions that need no account.
func (a authority) client() *acme.Client {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: a.roots()}, DisableKeepAlives: true,
	}
	return &acme.Client{Directory: a.Directory, HTTPClient: &http.Client{Transport: transport}}
}

// describe returns what the authority says about itself.
func (a authority) describe(ctx context.Context) (acme.DirectoryMeta, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	directory, err := a.client().GetDirectory(ctx)
	if err != nil {
		return acme.DirectoryMeta{}, reason.Because(reason.Explained, explain(err))
	}
	if directory.Meta == nil {
		return acme.DirectoryMeta{}, nil
	}
	about := *directory.Meta
	about.TermsOfService = shorten(about.TermsOfService)
	return about, nil
}

// wantsRenewal reports whether the authority asks for a certificate to be replaced by now, as it does before
// it revokes one. See RFC 9773. An authority need not answer.
func (a authority) wantsRenewal(ctx context.Context, pair *keyPair) bool {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	info, err := a.client().GetRenewalInfo(ctx, pair.Leaf)
	return err == nil && info.HasWindow() && time.Now().After(info.SuggestedWindow.Start)
}

// accounts stores the ACME accounts. The home's lock protects it, and lock files would outlast a crash.
type accounts struct{ certmagic.Storage }

func (accounts) Lock(context.Context, string) error   { return nil }
func (accounts) Unlock(context.Context, string) error { return nil }

// issuer returns certmagic's ACME client. Its cache is not used, because that checks at a fixed interval,
// retries with another authority, and does not say why a renewal fails.
func (o Options) issuer(a authority, profile string) *certmagic.ACMEIssuer {
	lines := slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug).Writer() // failures are returned as well
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message"})
	log := zap.New(zapcore.NewCore(encoder, zapcore.AddSync(lines), zapcore.InfoLevel))
	config := &certmagic.Config{Storage: accounts{&certmagic.FileStorage{Path: o.Dir}}, Logger: log}
	return certmagic.NewACMEIssuer(config, certmagic.ACMEIssuer{
		CA: a.Directory, TestCA: a.Directory, TrustedRoots: a.roots(), Agreed: true, Profile: profile, Logger: log,
		DisableHTTPChallenge: true, DisableDistributedSolvers: true,
		// certmagic leaves the challenge to whoever has this address. It must be exactly that of our socket,
		// because some systems let a specific address and the wildcard be bound side by side.
		ListenHost: o.Listen.Addr().Unmap().String(), AltTLSALPNPort: int(o.Listen.Port()),
		// With the field Email, another address would make another account, which the CAA record shuts out.
		NewAccountFunc: func(_ context.Context, _ *certmagic.ACMEIssuer, account acme.Account) (acme.Account, error) {
			if a.Email != "" {
				account.Contact = []string{"mailto:" + a.Email}
			}
			return account, nil
		},
	})
}

// order makes one attempt to get a certificate with a new key. It also returns the URL of the account.
func (o Options) order(ctx context.Context, a authority, host string) (_ *keyPair, account string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	about, err := a.describe(ctx)
	if err != nil {
		return nil, "", err
	}
	profile := ""
	if _, offered := about.Profiles[addressProfile]; offered && isAddress(host) {
		profile = addressProfile
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", err
	}
	request, err := acmez.NewCSR(key, []string{host})
	if err != nil {
		return nil, "", fmt.Errorf("create a certificate request: %w", err)
	}
	issued, err := o.issuer(a, profile).Issue(ctx, request)
	if err != nil {
		return nil, "", err
	}
	details, _ := issued.Metadata.(acme.Certificate)
	pair, err := newKeyPair(issued.Certificate, key)
	return pair, details.Account, err
}

// challengeCertificate answers the authority's validation.
func challengeCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	pending, ok := certmagic.GetACMEChallenge(strings.ToLower(hello.ServerName))
	if !ok {
		return nil, errors.New("no validation is pending")
	}
	return acmez.TLSALPN01ChallengeCert(pending.Challenge)
}

// explain returns the reason for a failure of order.
func explain(err error) *reason.Reason {
	if known, ok := errors.AsType[*reason.Error](err); ok && known.Reason.Cause != nil {
		return known.Reason.Cause
	}
	problem, answered := errors.AsType[acme.Problem](err)
	if !answered {
		return &reason.Reason{Code: reason.AuthorityUnreachable, Detail: shorten(err.Error())}
	}
	why := &reason.Reason{Code: reason.AuthorityRefused, Detail: shorten(problem.Detail)}
	switch problem.Type {
	case acme.ProblemTypeRateLimited:
		why.Code = reason.AuthorityRateLimit
		why.Time = retryTime(problem.Detail)
	case acme.ProblemTypeCAA:
		why.Code = reason.AuthorityForbidden
	case acme.ProblemTypeConnection, acme.ProblemTypeDNS, acme.ProblemTypeTLS, acme.ProblemTypeUnauthorized:
		why.Code = reason.ValidationFailed
		why.Cause = reason.New(reason.NotReached)
	}
	return why
}

// shorten limits a text from outside, which is saved and shown.
func shorten(text string) string {
	isHidden := func(r rune) bool { return !unicode.IsPrint(r) }
	return fmt.Sprintf("%.400s", strings.Join(strings.FieldsFunc(text, isHidden), " "))
}

// retryTime returns the time that Let's Encrypt names when it reports a rate limit, or zero. The header with
// the same content does not get through certmagic.
func retryTime(detail string) time.Time {
	_, rest, _ := strings.Cut(detail, "retry after ")
	stamp, _, _ := strings.Cut(rest, " UTC")
	at, _ := time.Parse(time.DateTime, stamp)
	return at
}
