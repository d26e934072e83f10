package public

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net/mail"
	"strings"
	"time"

	"github.com/caddyserver/certmagic"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/reach"
)

// Plan implements api.OpPublicPlan.
func (s *Service) Plan(ctx context.Context, r api.PublicOnRequest) (api.PublicPlan, error) {
	if err := checkRequest(r); err != nil {
		return api.PublicPlan{}, err
	}
	endpoint, err := endpointFor(r)
	if err != nil {
		return api.PublicPlan{}, err
	}
	current := s.site.Load()
	var plan api.PublicPlan
	switch {
	case isOwn(r):
		plan.URL = strings.TrimSuffix(endpoint.PublicURL, "/")
		plan.Listen = endpoint.Listen
	case r.LAN:
		plan.URL = s.urlOf(state{Mode: api.PublicLAN})
	default:
		if _, plan, err = s.prepare(ctx, r, current.Internet); err != nil {
			return api.PublicPlan{}, err
		}
		plan.URL = origin(plan.Host, httpsPort)
	}
	for _, present := range []string{s.own.Load().URL(), current.url} {
		if present != "" && present != plan.URL {
			plan.Replaces = present
		}
	}
	return plan, nil
}

func checkRequest(r api.PublicOnRequest) error {
	isOnlyLAN := r == api.PublicOnRequest{LAN: true}
	isOnlyOwn := r == api.PublicOnRequest{Host: r.Host, Cert: r.Cert, Key: r.Key, Proxy: r.Proxy, Listen: r.Listen}
	switch {
	case r.LAN && !isOnlyLAN:
		return api.Usagef("the local network needs no host name, certificate or proxy")
	case !r.LAN && r.Host == "":
		return invalidHost("the host name is missing")
	case isOwn(r) && !isOnlyOwn:
		return api.Usagef("with your own certificate or proxy, Lockstep asks neither a certificate authority nor the router")
	case (r.Cert == "") != (r.Key == ""):
		return api.Usagef("give both the certificate and its key")
	case r.Listen != "" && !isOwn(r):
		return api.Usagef("an address to listen on is only for your own certificate or proxy")
	case r.Listen != "" && !config.IsAddress(r.Listen):
		return api.Usagef(`cannot listen on %q: use HOST:PORT, such as "127.0.0.1:7420"`, r.Listen)
	case r.ACMEDirectory != "" && !strings.HasPrefix(r.ACMEDirectory, "https://"):
		return api.Usagef("the ACME directory must be an https URL")
	case r.ACMERoot != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(r.ACMERoot)):
		return api.Usagef("the ACME root has no certificate in PEM format")
	case r.Email != "" && !isEmail(r.Email):
		return api.Usagef("%q is not an email address", r.Email)
	}
	return nil
}

func isEmail(text string) bool {
	parsed, err := mail.ParseAddress(text)
	return err == nil && parsed.Address == text
}

// amended returns the site that r asks for, with as much of i as still applies.
func (i internet) amended(host string, r api.PublicOnRequest) internet {
	directory := cmp.Or(r.ACMEDirectory, i.Authority.Directory, certmagic.LetsEncryptProductionCA)
	if directory != i.Authority.Directory {
		i = internet{Authority: authority{Directory: directory}}
	}
	if host != i.Host {
		i = internet{Host: host, Authority: i.Authority, Terms: i.Terms}
	}
	i.Authority.Root = cmp.Or(r.ACMERoot, i.Authority.Root)
	i.Authority.Email = cmp.Or(r.Email, i.Authority.Email)
	return i
}

// checkHost refuses what cannot work, before anyone is contacted.
func (s *Service) checkHost(site internet) error {
	isPublic := strings.ContainsAny(site.Host, ".:") && certmagic.SubjectQualifiesForPublicCert(site.Host)
	if !isPublic && site.Authority.Directory == certmagic.LetsEncryptProductionCA {
		return invalidHost("%s cannot be reached from the internet", site.Host)
	}
	if s.opts.Gateway.IsOriginOfUI(origin(site.Host, httpsPort)) {
		return api.Failf("%s belongs to the web interface, so links need another name", site.Host)
	}
	return nil
}

// prepare returns the site that r asks for, which may lack a certificate, and what the user must know about it.
func (s *Service) prepare(
	ctx context.Context, r api.PublicOnRequest, previous internet,
) (site internet, plan api.PublicPlan, _ error) {
	host, err := parseHost(r.Host)
	if err != nil {
		return site, plan, err
	}
	site = previous.amended(host, r)
	if err := s.checkHost(site); err != nil {
		return site, plan, err
	}
	about, err := site.Authority.describe(ctx)
	if err != nil {
		return site, plan, err
	}
	agreed := r.AgreeTOS || about.TermsOfService == site.Terms || s.agreed.Load() == about.TermsOfService
	plan = api.PublicPlan{
		Host: host, ACMEDirectory: site.Authority.Directory, TermsURL: about.TermsOfService,
		NeedsTerms:        !agreed && about.TermsOfService != "",
		NeedsFixedAddress: !r.FixedAddress && isAddress(host) && host != previous.Host,
	}
	site.Terms = about.TermsOfService
	if len(about.CAAIdentities) > 0 {
		site.Issuer = about.CAAIdentities[0]
	}
	relay := s.opts.Relay()
	site.Relayed = relay != "" && reach.MayLeadTo(ctx, host, relay)
	if site.Relayed {
		plan.Relay = relay
		plan.Key = s.opts.Self.String()
		status := s.opts.RelayStatus()
		plan.NeedsRelayWeb = status == nil || !status.Web
	}
	return site, plan, nil
}

// On implements api.OpPublicOn.
func (s *Service) On(ctx context.Context, r api.PublicOnRequest) (api.PublicStatus, error) {
	if err := checkRequest(r); err != nil {
		return api.PublicStatus{}, err
	}
	endpoint, err := endpointFor(r)
	if err != nil {
		return api.PublicStatus{}, err
	}
	c := newChange(ctx, func(ctx context.Context, current state) (state, error) {
		switch {
		case isOwn(r):
			return leaveSyncPort(ctx, current)
		case r.LAN:
			return s.onLAN(current)
		}
		return s.onInternet(ctx, r, current)
	})
	c.endpoint = endpoint
	select {
	case s.changes <- c:
		return s.await(c)
	case <-ctx.Done():
		return api.PublicStatus{}, ctx.Err()
	}
}

func (s *Service) onLAN(st state) (_ state, err error) {
	address := s.opts.lanAddress()
	if !address.IsValid() {
		return st, reason.Explain(withoutLAN)
	}
	st.Mode = api.PublicLAN
	st.SelfSigned, err = selfSigned(st.SelfSigned, address, time.Now())
	return st, err
}

func (s *Service) onInternet(ctx context.Context, r api.PublicOnRequest, st state) (state, error) {
	site, plan, err := s.prepare(ctx, r, st.Internet)
	switch {
	case err != nil:
		return st, err
	case plan.NeedsFixedAddress:
		return st, api.Usagef("whoever gets the address %s after you could take over every link and login", site.Host).
			WithHint("use a name from a dynamic DNS service, which follows your address when it changes").
			WithActions(action.TerminalAdvice("if it never does, pass --fixed-address"))
	case plan.NeedsTerms:
		return st, api.Usagef("the certificate authority's terms have not been accepted").
			WithHint("read %s", plan.TermsURL).
			WithActions(action.TerminalAdvice("pass --agree-tos to accept them"))
	}
	s.agreed.Store(site.Terms)
	wasMapping := st.Mode == api.PublicInternet && st.Internet.MapPort
	site.MapPort = r.MapPort || wasMapping
	s.approach.open(ctx, site)
	// Authorities issue only a few certificates a week for one name.
	isFresh := site.Certificate != nil && site.Failures == 0 && time.Now().Before(site.Renews)
	var why *reason.Reason
	if !isFresh {
		if objection := s.approach.object(ctx, site.Host); objection != nil {
			return st, reason.Explain(objection)
		}
		site, why = s.certify(ctx, site)
	}
	if why != nil && ctx.Err() != nil {
		return st, errors.New("the request for a certificate was interrupted")
	}
	if why != nil {
		return st, reason.Explain(why)
	}
	st.Mode = api.PublicInternet
	st.Internet = site
	return st, nil
}

// Off implements api.OpPublicOff. It does not wait for the certificate authority.
func (s *Service) Off(ctx context.Context, _ api.PublicOffRequest) (api.PublicStatus, error) {
	const patience = 100 * time.Millisecond
	c := newChange(ctx, leaveSyncPort)
	for {
		select {
		case s.changes <- c:
			return s.await(c)
		case <-time.After(patience):
			if interrupt := s.interrupt.Load(); interrupt != nil {
				(*interrupt)()
			}
		case <-ctx.Done():
			return api.PublicStatus{}, ctx.Err()
		}
	}
}

func leaveSyncPort(_ context.Context, st state) (state, error) {
	st.Mode = api.PublicOff
	return st, nil
}

func newChange(ctx context.Context, next func(context.Context, state) (state, error)) change {
	return change{ctx: ctx, next: next, done: make(chan error, 1)}
}

// await returns the outcome of a change that Run has taken.
func (s *Service) await(c change) (api.PublicStatus, error) {
	if err := <-c.done; err != nil {
		return api.PublicStatus{}, err
	}
	return s.approach.checked(c.ctx, s.status()), nil
}
