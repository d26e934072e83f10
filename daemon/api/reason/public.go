package reason

import "github.com/lockstep-sync/lockstep/daemon/api/action"

// States of the web site on the sync port, and why it has no certificate.
var (
	SiteOnLoopback = define1("site_on_loopback", text("url"), Message{
		Text:    "links and WebDAV are served at {url}, which only this machine can open",
		Actions: do(listenWide.If("for other devices"), restart),
	})
	SiteWithoutLAN = define("site_without_lan", Message{
		Text:    "links and WebDAV cannot be served to the local network, because this machine has no address in one",
		Advice:  "connect it to your home network",
		Actions: do(action.ServeLinks().If("to serve them on the internet instead")),
	})
	SiteUnreadable = define1("site_unreadable", failure, Message{
		Text:    "public access is off, because its settings are damaged ({error})",
		Actions: do(action.ServeLinks().If("to set it up again"), action.StopServing().If("otherwise")),
	})
	// at: the expiry.
	SiteNotRenewed = define3("site_not_renewed", text("host"), at, cause, Message{
		Text: "the certificate for {host} expires on {time:date}, and could not be renewed: {cause}",
	})
	SiteExpired = define3("site_expired", text("host"), at, cause, Message{
		Text: "the certificate for {host} expired on {time:date}: {cause}",
	})
	SiteRenewing = define("site_renewing", Message{
		Text:    "it is being renewed",
		Actions: do(action.ShowSite().If("to check again")),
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
	WebDAVNotEncrypted = define1("webdav_not_encrypted", text("address"), Message{
		Text:    "links and WebDAV cannot be served, because passwords and files would reach {address} without encryption",
		Advice:  "set up links again, with the IP address of your proxy if you have one",
		Actions: do(action.ServeLinks()),
	})
	WebDAVSharesOrigin = define1("webdav_shares_origin", text("address"), Message{
		Text:    "links and WebDAV cannot be served at {address}, which belongs to the web interface",
		Actions: do(action.ServeLinks().If("to choose another port or host name")),
	})
	WebDAVBadCertificate = define1("webdav_bad_certificate", failure, Message{
		Text:    "links and WebDAV cannot be served, because the certificate cannot be used ({error})",
		Actions: do(action.ServeWithCertificate().If("to name its files again")),
	})
	WebDAVCertificateExpired = define2("webdav_certificate_expired", path, at, Message{
		Text:   "the certificate for links and WebDAV expired on {time:date}",
		Advice: "put a renewed one into {path}",
	})
)
