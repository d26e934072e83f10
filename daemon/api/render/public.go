package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

var publicMessages = table{
	reason.SiteOff:        {text: "public access is off on this machine"},
	reason.SiteOnInternet: {text: "links and WebDAV are served at {detail}"},
	reason.SiteOnLAN:      {text: "links and WebDAV are served to the local network at {detail}"},
	reason.SiteOnLoopback: {
		text: "links and WebDAV are served at {detail}, which only this machine can open",
		hint: "for other devices, " + FixListen,
	},
	reason.SiteWithoutLAN: {
		text: "links and WebDAV cannot be served to the local network, because this machine has no address in one",
		hint: "connect it to your home network, or use `lockstep public on HOST`",
	},
	reason.SiteUnreadable: {
		text: "public access is off, because its settings are damaged ({detail})",
		hint: "run `lockstep public on` again, or `lockstep public off`",
	},
	reason.SiteNotRenewed: {
		text: "the certificate for {detail} expires on {time:date}, and could not be renewed: {cause}",
	},
	reason.SiteExpired:  {text: "the certificate for {detail} expired on {time:date}: {cause}"},
	reason.SiteRenewing: {text: "it is being renewed", hint: "check again with `lockstep public status`"},
	reason.SiteCutOff:   {text: "links and WebDAV at {detail} do not open: {cause}"},
	reason.SiteRelayOff: {
		text: "they were set up through a relay, which is no longer in use",
		hint: useRelayToken + "; or point the name at your router, and run `lockstep public on {detail}`",
	},
	reason.AuthorityUnreachable: {
		text: "the request to the certificate authority failed ({detail})",
		hint: "check this machine's internet connection and its clock",
	},
	reason.AuthorityRefused: {
		text: "the certificate authority refused ({detail})",
		hint: "correct that, and run `lockstep public on HOST` again",
	},
	reason.AuthorityRateLimit: {
		text: "the certificate authority has had too many requests ({detail})",
		hint: "wait until the time that it names, or else for an hour",
	},
	reason.AuthorityForbidden: {
		text: "a CAA record does not allow this machine's account to get a certificate ({detail})",
		hint: "delete the record at your DNS provider, run `lockstep public on HOST`, and add the one that it prints",
	},
	reason.NotReached: {
		text: "the certificate authority could not reach this machine",
		hint: "check that the name has the address of your router or relay, and that port 443 there leads to " +
			"this machine's sync port; then run `lockstep public on HOST` again",
	},
}
