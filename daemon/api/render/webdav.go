package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const orPublicOn = "or use `lockstep public on` in place of the webdav settings"

var webDAVMessages = table{
	reason.WebDAVServing: {text: "WebDAV and links are served at {detail}"},
	reason.WebDAVCannotListen: {
		text: "WebDAV and links are not served ({detail})",
		hint: "change `webdav_listen` with `lockstep config set` and run `lockstep restart`, " + orPublicOn,
	},
	reason.WebDAVNotEncrypted: {
		text: "WebDAV and links are not served, because passwords and files would reach {detail} without encryption",
		hint: "set `webdav_cert` and `webdav_key` with `lockstep config set`, " +
			"or set `webdav_url` to the https address of " +
			"a proxy and `webdav_proxy` to its IP address, and run `lockstep restart`, " + orPublicOn,
	},
	reason.WebDAVSharesOrigin: {
		text: "WebDAV and links are not served, because {detail} belongs to the web interface",
		hint: "give `webdav_listen` and `webdav_url` another port or host name with `lockstep config set`, " +
			"and run `lockstep restart`, " + orPublicOn,
	},
	reason.WebDAVBadCertificate: {
		text: "WebDAV and links are not served, because the certificate cannot be used ({detail})",
		hint: "check `webdav_cert` and `webdav_key` with `lockstep config set`, and run `lockstep restart`",
	},
	reason.WebDAVCertificateExpired: {
		text: "the certificate for WebDAV and links expired on {time:date}",
		hint: "renew the files that `webdav_cert` and `webdav_key` name in `lockstep config`",
	},
}
