package node

import (
	"net"
	"path/filepath"
	"strconv"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
)

// wireGateway creates what answers WebDAV and links.
// uiPort is the web UI's default, where a browser may have its token even while it is off.
func (n *node) wireGateway(uiPort uint16) {
	uiPorts := []string{strconv.Itoa(int(uiPort))}
	if _, port, err := net.SplitHostPort(n.settings.UIListen); err == nil {
		uiPorts = append(uiPorts, port)
	}
	n.access = n.newAccess()
	n.gateway = gateway.New(gateway.Options{
		UIURL: n.settings.UIURL, UIPorts: uiPorts, Shares: n.access, App: ui.NewPublic(n.access), Log: n.log,
	})
}

// wireUploads must follow wireGateway. ui is nil if the web UI is off.
func (n *node) wireUploads(ui *ui.Server) {
	stores := []*resumable.Store{n.access.Uploads()}
	if ui != nil {
		stores = append(stores, ui.Uploads())
	}
	n.uploads = shareadmin.Uploads{Machine: n.machine, Stores: stores}
}

// fromHome resolves a path in the settings, which may be empty.
func (n *node) fromHome(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(string(n.home), path)
}

// uploadBytes returns how many bytes have arrived of the uploads that are not complete.
func (n *node) uploadBytes() (bytes int64) {
	for _, dir := range []string{n.home.Path(home.OwnUploadsDir), n.home.Path(home.SharedUploadsDir), n.spoolDir()} {
		bytes += resumable.DataSize(dir)
	}
	return bytes
}
