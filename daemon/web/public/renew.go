package public

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

const (
	// The pauses after failed renewals double from firstPause to longestPause. Let's Encrypt allows five failed
	// validations an hour, which leaves two for the user.
	firstPause   = 15 * time.Minute
	longestPause = 6 * time.Hour
	// checkInterval limits a wait, because timers do not follow a clock that is set.
	checkInterval = time.Hour
	// adviceInterval is how often the authority is asked whether to renew early.
	adviceInterval = 6 * time.Hour
)

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// renewalTime returns when to replace a certificate that was issued now: with a third of its lifetime left,
// but not at once, even if the clock is wrong.
func renewalTime(pair *keyPair, now time.Time) time.Time {
	earliest := now.Add(max(pair.lifetime()/10, time.Second))
	return later(pair.Leaf.NotAfter.Add(-pair.lifetime()/3), earliest)
}

// failed returns i after a renewal has failed.
func (i internet) failed(why *reason.Reason, now time.Time) internet {
	// A short lifetime must leave room for several attempts too.
	pause := min(firstPause, max(i.Certificate.lifetime()/30, time.Second))
	for range i.Failures {
		pause = min(2*pause, longestPause)
	}
	if why.Code == reason.AuthorityRateLimit.Code() {
		pause = max(pause, time.Hour, why.Time.Sub(now))
	}
	i.Failures++
	i.Failure = why
	i.Renews = now.Add(pause)
	return i
}

// certify returns site with a new certificate, or why there is none. Both On and renewals use it.
func (s *Service) certify(ctx context.Context, site internet) (internet, *reason.Reason) {
	s.validation.begin()
	pair, account, err := site.Authority.order(ctx, s.opts.Dir, site.Host, &s.validation)
	if err != nil {
		return site, s.approach.explain(ctx, site.Host, err)
	}
	if relayed, known := s.validation.route(); known {
		site.Relayed = relayed
	}
	site.Certificate = pair
	site.Account = account
	site.Renews = renewalTime(pair, time.Now())
	site.Failures = 0
	site.Failure = nil
	s.opts.Log.Info("got a certificate", "host", site.Host, "expires", pair.Leaf.NotAfter)
	return site, nil
}

// maintain returns current with its certificate replaced, if that is due.
func (s *Service) maintain(ctx context.Context, current state) state {
	switch current.Mode {
	case api.PublicLAN:
		// Without a local address, the certificate stays, and the status says so.
		if next, err := s.onLAN(current); err == nil {
			return next
		}
	case api.PublicInternet:
		if s.isDue(ctx, current.Internet) {
			current.Internet = s.renew(ctx, current.Internet)
		}
	}
	return current
}

func (s *Service) isDue(ctx context.Context, site internet) bool {
	now := time.Now().Round(0) // time that the machine sleeps counts too
	if !now.Before(site.Renews) {
		return true
	}
	lastHeard := later(s.advised, site.Certificate.Leaf.NotBefore)
	if site.Failures > 0 || now.Sub(lastHeard) < adviceInterval {
		return false
	}
	s.advised = now
	return site.Authority.wantsRenewal(ctx, site.Certificate)
}

func (s *Service) renew(ctx context.Context, site internet) internet {
	site, why := s.certify(ctx, site)
	if why == nil || ctx.Err() != nil {
		return site
	}
	site = site.failed(why, time.Now())
	s.opts.Log.Warn("cannot renew the certificate", "host", site.Host, "cause", why, "next_attempt", site.Renews)
	return site
}

// nextCheck returns a channel that fires when maintain may have work.
func nextCheck(current state) <-chan time.Time {
	switch current.Mode {
	case api.PublicLAN:
		return time.After(checkInterval)
	case api.PublicInternet:
		return time.After(min(checkInterval, time.Until(current.Internet.Renews.Round(0))))
	}
	return nil
}
