package public

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// Status implements api.OpPublicStatus.
func (s *Service) Status(ctx context.Context, r api.PublicStatusRequest) (api.PublicStatus, error) {
	if r.Check {
		return s.approach.checked(ctx, s.status()), nil
	}
	return s.status(), nil
}

// Report returns the status, or nil if the site is off as it should be.
func (s *Service) Report() *api.PublicStatus {
	status := s.status()
	if status.Mode == api.PublicOff && status.Problem == nil {
		return nil
	}
	return &status
}

func (s *Service) status() api.PublicStatus {
	status := s.syncPortStatus()
	own := s.ownStatus()
	if own == nil {
		return status
	}
	if status.Mode == api.PublicOff && status.Problem == nil {
		return *own
	}
	// On never leaves both, but the settings in config.toml can add a listener to the site.
	status.Listen = own.Listen
	status.Problem = cmp.Or(status.Problem, own.Problem)
	status.Message += "; " + own.Message
	status.Actions = append(status.Actions, own.Actions...)
	return status
}

func (s *Service) syncPortStatus() api.PublicStatus {
	current := s.site.Load()
	status := api.PublicStatus{Mode: current.Mode, URL: current.url, Problem: current.problem(time.Now())}
	if pair := current.certificate(); pair != nil {
		status.Fingerprint = fingerprint(&pair.Certificate)
		status.Expires = pair.Leaf.NotAfter
	}
	condition := reason.Saying("public access is off on this machine")
	switch {
	case current.Mode == api.PublicInternet:
		condition = servedAt(current.url)
		status.Host = current.Internet.Host
		status.ACMEDirectory = current.Internet.Authority.Directory
		status.Relayed = current.Internet.Relayed
		status.CAA = current.Internet.caa()
		status.Renews = current.Internet.Renews
		status.Problem = cmp.Or(s.CutOff(), status.Problem)
	case current.Mode == api.PublicLAN && s.opts.Listen.Addr().IsLoopback():
		condition = reason.SiteOnLoopback(current.url)
	case current.Mode == api.PublicLAN:
		condition = reason.Saying("links and WebDAV are served to the local network at " + current.url)
	}
	condition = cmp.Or(status.Problem, condition)
	status.Message = render.Text(condition)
	status.Actions = render.Actions(condition)
	return status
}

func servedAt(url string) *reason.Reason {
	return reason.Saying("links and WebDAV are served at " + url)
}

// SelfSigned returns the fingerprint of the certificate at origin, if that is this machine's site for the local network.
// Otherwise it returns "".
func (s *Service) SelfSigned(origin string) string {
	current := s.site.Load()
	pair := current.certificate()
	if current.Mode != api.PublicLAN || current.url != origin || pair == nil {
		return ""
	}
	return fingerprint(&pair.Certificate)
}

// CutOff returns a reason.SiteCutOff if that applies, or else nil.
func (s *Service) CutOff() *reason.Reason {
	current := s.site.Load()
	if current.Mode != api.PublicInternet {
		return nil
	}
	cause := s.opts.relayObstacle(current.Internet)
	if cause == nil {
		return nil
	}
	return reason.SiteCutOff(current.url, cause)
}

// relayObstacle returns why a site that depends on the relay gets no visitors from it, or nil.
func (o Options) relayObstacle(site internet) *reason.Reason {
	if !site.Relayed {
		return nil
	}
	relay := o.RelayStatus()
	switch {
	case relay == nil:
		return reason.SiteRelayOff(site.Host)
	case relay.Registered && !relay.Web: // as after a rejoin, which gives this machine a new key
		return reason.RelaySkipsNode(o.Self.String())
	}
	return relay.Problem()
}

var withoutLAN = reason.SiteUnserved("links and WebDAV cannot be served to the local network, because this machine has no address in one").
	WithHint("connect it to your home network").
	WithActions(action.ServeLinks().If("to serve them on the internet instead"))

func (s *site) problem(now time.Time) *reason.Reason {
	switch {
	case s.unreadable != nil:
		return reason.SiteUnserved(fmt.Sprintf("public access is off, because its settings are damaged (%s)", s.unreadable)).
			WithActions(action.ServeLinks().If("to set it up again"), action.StopServing().If("otherwise"))
	case s.Mode == api.PublicLAN && s.url == "":
		return withoutLAN
	case s.Mode != api.PublicInternet:
		return nil
	}
	expiry := s.Internet.Certificate.Leaf.NotAfter
	problem := &reason.Reason{Detail: s.Internet.Host, Time: expiry, Cause: s.Internet.Failure}
	switch {
	case now.After(expiry):
		problem.Code = reason.SiteExpired.Code()
		problem.Cause = cmp.Or(problem.Cause, reason.Saying("it is being renewed").
			WithActions(action.ShowSite().If("to check again")))
	case problem.Cause != nil:
		problem.Code = reason.SiteNotRenewed.Code()
	default:
		return nil
	}
	return problem
}
