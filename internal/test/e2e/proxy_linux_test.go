package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

const officeProxy = "192.168.1.1:3128"

// office returns a network whose only way out is a proxy on its router.
func (w *internet) office(proxyCommand ...string) *household {
	requirePrograms(w.t, proxyCommand[0])
	office := w.household("office")
	w.run(office.router, "nft", `table ip closed {
		chain passing { type filter hook forward priority filter; oifname "eth0" drop; }
	}`)
	w.background(filepath.Join(w.dir, "proxy.log"), w.launcher("proxy", office.router, strings.Join(proxyCommand, " ")))
	eventually(w.t, w.ctx, "the proxy to listen", func() bool {
		c, err := w.dial(w.ctx, office.router, officeProxy)
		return err == nil && c.Close() == nil
	})
	return office
}

// addWith adds a machine whose commands have a variable, given as NAME=VALUE.
func (h *household) addWith(name, variable string) netHost {
	ns := h.w.addNamespace(name)
	h.connect(ns)
	return h.w.machine(name, ns, "env", variable)
}

func TestProxyHTTP(t *testing.T) {
	w := newTwoHomes(t)
	settings := w.file("tinyproxy.conf", "Listen 192.168.1.1\nPort 3128\nConnectPort 443\nBasicAuth ann sesame\n")
	w.checkProxy(w.office("tinyproxy", "-d", "-c", settings), "HTTPS_PROXY=http://ann:sesame@"+officeProxy)
}

func TestProxySOCKS(t *testing.T) {
	w := newTwoHomes(t)
	office := w.office("microsocks", "-i", "192.168.1.1", "-p", "3128", "-u", "ann", "-P", "sesame")
	w.checkProxy(office, "ALL_PROXY=socks5://ann:sesame@"+officeProxy)
}

func (w *twoHomes) checkProxy(office *household, variable string) {
	w.laptop = office.addWith("work", variable)
	w.pair(w.relay.serve())
	w.waitRoute(w.laptop, w.nas, w.relay)
	report := w.command(w.laptop, "doctor")
	if !strings.Contains(report, officeProxy) || strings.Contains(report, "sesame") {
		w.t.Errorf("doctor must name the proxy, but not its password:\n%s", report)
	}

	colleague := office.addWith("colleague", variable)
	w.addGuest(colleague, w.nas)
	w.checkSync("as a guest in the office", w.nas, colleague)

	w.away.welcome(w.laptop)
	w.checkSync("where the proxy does not exist", w.nas, w.laptop)
	w.home.welcome(w.laptop)
	w.waitRoute(w.laptop, w.nas, nil)
}
