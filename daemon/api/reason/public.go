package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// States of the web site on the sync port, and why it has no certificate.
var (
	SiteOnLoopback = define1("site_on_loopback", text("url"), Message{
		Text:    "links and WebDAV are served at {url}, which only this machine can open",
		Actions: do(ListenWide.If("for other devices"), Restart),
	})
	// SiteUnserved means that the settings, the network or a certificate of the user's own do not allow serving.
	SiteUnserved = worded("site_unserved", SeverityError)
	// at: the expiry.
	SiteNotRenewed = define3("site_not_renewed", text("host"), at, cause, Message{
		Text: "the certificate for {host} expires on {time:date}, and could not be renewed: {cause}",
	})
	SiteExpired = define3("site_expired", text("host"), at, cause, Message{
		Text: "the certificate for {host} expired on {time:date}: {cause}",
	})
	SiteCutOff   = define2("site_cut_off", text("url"), cause, Message{Text: "links and WebDAV at {url} do not open: {cause}"})
	SiteRelayOff = define1("site_relay_off", text("host"), Message{
		Text: "they were set up through a relay, which is no longer in use",
		Actions: do(
			relayToken.If("to use the relay again"),
			action.ServeLinks("{host}").If("if you point the name at your router instead"),
		),
	})
	AuthorityUnreachable = define1("authority_unreachable", text("error"), Message{
		Text:   "the request to the certificate authority failed ({error})",
		Advice: "check this machine's internet connection and its clock",
	})
	AuthorityRefused = define1("authority_refused", text("error"), Message{
		Text:    "the certificate authority refused ({error})",
		Advice:  "correct that",
		Actions: do(action.ServeLinks().If("then")),
	})
	// at: when it ends, if that is known.
	AuthorityRateLimit = define2("authority_rate_limit", text("error"), unworded(at), Message{
		Text:   "the certificate authority has had too many requests ({error})",
		Advice: "wait until the time that it names, or else for an hour",
	})
	AuthorityForbidden = define1("authority_forbidden", text("error"), Message{
		Text:    "a CAA record does not allow this machine's account to get a certificate ({error})",
		Advice:  "delete the record at your DNS provider, set up links again, and add the record that is then shown",
		Actions: do(action.ServeLinks()),
	})
	ValidationFailed = define2("validation_failed", text("error"), cause, Message{
		Text: "{cause} (the certificate authority says: {error})",
	})
)

// States of the listener for WebDAV logins and links.
var (
	WebDAVCannotListen = define1("webdav_cannot_listen", failure, Message{
		Text:    "links and WebDAV cannot be served on that port ({error})",
		Advice:  "free the port",
		Actions: do(action.ServeLinks().If("to choose another")),
	})
)
