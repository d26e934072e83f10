package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const theftOrigin = "https://files.example"

// theftScene is a server that serves the person sam, and a laptop. It remembers every device and link that is made, and
// whether the thief made it.
type theftScene struct {
	server, laptop linkOwner
	// local is the origin at which the server listens.
	local string
	// works has a probe for each device and link, by its name.
	works map[string]func() bool
	// thiefs has the names of those that the thief added.
	thiefs map[string]bool
}

func newTheftScene(t *testing.T) *theftScene {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	nodes := startCluster(t, ctx, 2, withoutProxies).Nodes
	s := &theftScene{
		server: linkOwner{t, ctx, nodes[0]}, laptop: linkOwner{t, ctx, nodes[1]},
		works: make(map[string]func() bool), thiefs: make(map[string]bool),
	}
	s.server.expectWords(0, "machine set a server=true")
	writeFile(t, s.server.node, "plan.txt", []byte("ours"))
	s.local = s.server.serveBehindProxy(theftOrigin)
	s.laptop.awaitSite(theftOrigin, true)
	return s
}

// status returns the status of the server's answer to a request. token may be empty.
func (s *theftScene) status(method, path, body, token string) int {
	t := s.server.t
	r, err := http.NewRequestWithContext(s.server.ctx, method, s.local+path, strings.NewReader(body))
	must(t, err)
	r.Close = true // The server may be restarted.
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	must(t, err)
	must(t, response.Body.Close())
	return response.StatusCode
}

func (s *theftScene) pair(p api.Pairing) siteUser {
	device := s.server.signUp(s.local, "pair", map[string]string{"code": p.Code})
	s.works[p.Name] = func() bool {
		return s.status("POST", "/api/v1/browse", `{"target":{"folder":"docs"}}`, device.Token) == http.StatusOK
	}
	return device
}

// addOn pairs a browser with a code that a machine has made.
func (s *theftScene) addOn(machine linkOwner, person, name string) siteUser {
	out := lockstep(machine.t, machine.ctx, machine.node, 0, "device", "add", name, "--person", person, "--json")
	return s.pair(decode[api.Pairing](machine.t, out.Stdout))
}

// addWith pairs a browser with a code that another device has made.
func (s *theftScene) addWith(device siteUser, name string) siteUser {
	return s.pair(decode[api.Pairing](device.t, device.call(200, "device/add", fmt.Sprintf(`{"name":%q}`, name))))
}

// linkWith makes a link, and returns its name.
func (s *theftScene) linkWith(device siteUser) string {
	link := decode[api.ShareLink](device.t, device.call(200, "share/link", `{"target":{"folder":"docs","rel":"plan.txt"}}`))
	s.works[link.Name] = func() bool {
		return s.status("GET", strings.TrimPrefix(link.URL, theftOrigin), "", "") == http.StatusOK
	}
	return link.Name
}

// asThief counts all that add makes as the thief's.
func (s *theftScene) asThief(add func()) {
	before := maps.Clone(s.works)
	add()
	for name, works := range s.works {
		if before[name] != nil {
			continue
		}
		s.thiefs[name] = true
		if !works() {
			s.server.t.Fatalf("the thief's %s does not work in the first place", name)
		}
	}
}

// followAdvice runs each command for resuming that the listings print, unless it is for something that the owner does
// not recognize. It looks again after each, because resuming one thing can resume others.
func (s *theftScene) followAdvice() {
	resume := regexp.MustCompile("`lockstep (share set \\S+ (\\S+) --resume)`")
	next := func() string {
		for _, listing := range []string{"person", "device"} {
			out := lockstep(s.server.t, s.server.ctx, s.server.node, 0, listing, "ls").Stdout
			for _, advice := range resume.FindAllStringSubmatch(strings.Join(strings.Fields(out), " "), -1) {
				if !s.thiefs[advice[2]] {
					return advice[1]
				}
			}
		}
		return ""
	}
	for command := next(); command != "" && !s.server.t.Failed(); command = next() {
		s.server.expectWords(0, command)
	}
}

func (s *theftScene) checkOnlyThiefIsOut() {
	for name, works := range s.works {
		if got, want := works(), !s.thiefs[name]; got != want {
			s.server.t.Errorf("%s works: %v, want %v", name, got, want)
		}
	}
}

// The laptop has set up the whole household, so its removal suspends the honest devices too.
func TestStolenLaptopKeepsNoDeviceOfAPerson(t *testing.T) {
	s := newTheftScene(t)
	s.laptop.expectWords(0, "person add sam --write docs")
	phone := s.addOn(s.laptop, "sam", "phone")
	s.linkWith(phone)
	s.linkWith(s.addWith(phone, "tablet"))

	s.asThief(func() {
		spy := s.addOn(s.laptop, "sam", "spy")
		hidden := s.addWith(s.addWith(spy, "between"), "hidden")
		s.linkWith(hidden)
		s.laptop.expectWords(0, "person add mallory --write docs")
		s.addOn(s.laptop, "mallory", "phone")
	})
	s.thiefs["mallory"] = true
	s.laptop.expectWords(0, "device rm sam.between")

	must(t, s.laptop.node.Stop(s.laptop.ctx))
	s.server.expectWords(0, "machine rm b --force --yes", "suspended", "--resume")
	s.followAdvice()
	s.checkOnlyThiefIsOut()
}

func TestStolenPhoneKeepsNothingThatItAdded(t *testing.T) {
	s := newTheftScene(t)
	s.server.expectWords(0, "person add sam --write docs")
	phone := s.addOn(s.server, "sam", "phone")
	s.linkWith(s.addOn(s.server, "sam", "other"))
	s.linkWith(s.addWith(phone, "tablet"))
	earlier := s.linkWith(phone)

	s.asThief(func() {
		s.linkWith(phone)
		spy := s.addWith(phone, "spy")
		s.linkWith(spy)
		// He gives the phone's name to a decoy, so that revoking that name seems to be enough.
		spy.call(200, "device/rm", `{"name":"phone"}`)
		spy.call(200, "device/add", `{"name":"phone"}`)
	})
	s.thiefs["sam.phone"] = true

	s.laptop.expectWords(0, "device rm sam.phone", "lockstep device rm sam.phone --lost")
	s.laptop.expectWords(0, "device rm sam.phone --lost", "sam.spy", "lockstep share set FOLDER NAME --resume")
	s.followAdvice()
	s.server.expectWords(0, "share set docs "+earlier+" --resume")
	s.checkOnlyThiefIsOut()
}
