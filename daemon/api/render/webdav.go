package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

var webDAVMessages = table{
	reason.WebDAVCannotListen: {
		text: "links and WebDAV cannot be served on that port ({detail})",
		hint: "free the port, or choose another with `lockstep public on`",
	},
	reason.WebDAVNotEncrypted: {
		text: "links and WebDAV cannot be served, because passwords and files would reach {detail} without encryption",
		hint: "use `lockstep public on`, and give it the IP address of your proxy if you have one",
	},
	reason.WebDAVSharesOrigin: {
		text: "links and WebDAV cannot be served at {detail}, which belongs to the web interface",
		hint: "choose another port or host name with `lockstep public on`",
	},
	reason.WebDAVBadCertificate: {
		text: "links and WebDAV cannot be served, because the certificate cannot be used ({detail})",
		hint: "name its files again with `lockstep public on HOST --cert FILE --key FILE`",
	},
	reason.WebDAVCertificateExpired: {
		text: "the certificate for links and WebDAV expired on {time:date}",
		hint: "put a renewed one into {path}",
	},
}
