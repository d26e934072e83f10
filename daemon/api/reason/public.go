package reason

// States of the web site on the sync port, and why it has no certificate.
var (
	SiteOff        = define1("site_off", unworded(text("url")), Message{Text: "public access is off on this machine"})
	SiteOnInternet = define1("site_on_internet", text("url"), Message{Text: "links and WebDAV are served at {url}"})
	SiteOnLAN      = define1("site_on_lan", text("url"), Message{Text: "links and WebDAV are served to the local network at {url}"})
	SiteOnLoopback = define1("site_on_loopback", text("url"), Message{
		Text:   "links and WebDAV are served at {url}, which only this machine can open",
		Advice: "for other devices, " + AdviceListen,
	})
	SiteWithoutLAN = define("site_without_lan", Message{
		Text:   "links and WebDAV cannot be served to the local network, because this machine has no address in one",
		Advice: "connect it to your home network, or use `lockstep public on HOST`",
	})
	SiteUnreadable = define1("site_unreadable", failure, Message{
		Text:   "public access is off, because its settings are damaged ({error})",
		Advice: "run `lockstep public on` again, or `lockstep public off`",
	})
	// at: the expiry.
	SiteNotRenewed = define3("site_not_renewed", text("host"), at, cause, Message{
		Text: "the certificate for {host} expires on {time:date}, and could not be renewed: {cause}",
	})
	SiteExpired = define3("site_expired", text("host"), at, cause, Message{
		Text: "the certificate for {host} expired on {time:date}: {cause}",
	})
	SiteRenewing = define("site_renewing", Message{
		Text:   "it is being renewed",
		Advice: "check again with `lockstep public status`",
	})
	SiteCutOff   = define2("site_cut_off", text("url"), cause, Message{Text: "links and WebDAV at {url} do not open: {cause}"})
	SiteRelayOff = define1("site_relay_off", text("host"), Message{
		Text:   "they were set up through a relay, which is no longer in use",
		Advice: useRelayToken + "; or point the name at your router, and run `lockstep public on {host}`",
	})
	AuthorityUnreachable = define1("authority_unreachable", text("error"), Message{
		Text:   "the request to the certificate authority failed ({error})",
		Advice: "check this machine's internet connection and its clock",
	})
	AuthorityRefused = define1("authority_refused", text("error"), Message{
		Text:   "the certificate authority refused ({error})",
		Advice: "correct that, and run `lockstep public on HOST` again",
	})
	// at: when it ends, if that is known.
	AuthorityRateLimit = define2("authority_rate_limit", text("error"), unworded(at), Message{
		Text:   "the certificate authority has had too many requests ({error})",
		Advice: "wait until the time that it names, or else for an hour",
	})
	AuthorityForbidden = define1("authority_forbidden", text("error"), Message{
		Text:   "a CAA record does not allow this machine's account to get a certificate ({error})",
		Advice: "delete the record at your DNS provider, run `lockstep public on HOST`, and add the one that it prints",
	})
	ValidationFailed = define2("validation_failed", text("error"), cause, Message{
		Text: "{cause} (the certificate authority says: {error})",
	})
)

// States of the listener for WebDAV logins and links.
var (
	WebDAVCannotListen = define1("webdav_cannot_listen", failure, Message{
		Text:   "links and WebDAV cannot be served on that port ({error})",
		Advice: "free the port, or choose another with `lockstep public on`",
	})
	WebDAVNotEncrypted = define1("webdav_not_encrypted", text("address"), Message{
		Text:   "links and WebDAV cannot be served, because passwords and files would reach {address} without encryption",
		Advice: "use `lockstep public on`, and give it the IP address of your proxy if you have one",
	})
	WebDAVSharesOrigin = define1("webdav_shares_origin", text("address"), Message{
		Text:   "links and WebDAV cannot be served at {address}, which belongs to the web interface",
		Advice: "choose another port or host name with `lockstep public on`",
	})
	WebDAVBadCertificate = define1("webdav_bad_certificate", failure, Message{
		Text:   "links and WebDAV cannot be served, because the certificate cannot be used ({error})",
		Advice: "name its files again with `lockstep public on HOST --cert FILE --key FILE`",
	})
	WebDAVCertificateExpired = define2("webdav_certificate_expired", path, at, Message{
		Text:   "the certificate for links and WebDAV expired on {time:date}",
		Advice: "put a renewed one into {path}",
	})
)
