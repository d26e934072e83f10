package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The user in these tests is like the first one on a Synology NAS, and is unknown to the image.
const containerUID, containerGID = 1026, 100

// oldKernel is a seccomp profile that hides what Linux 4.4 lacks and decoders might use.
const oldKernel = `{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"action": "SCMP_ACT_ERRNO", "errnoRet": 38, "names": [
	"landlock_create_ruleset", "landlock_add_rule", "landlock_restrict_self", "close_range", "clone3", "faccessat2"
]}]}`

// withChroot grants what Docker grants by default, and some versions of Podman do not.
const withChroot = "--cap-add=SYS_CHROOT"

// container is the image that LOCKSTEP_IMAGE names, with its volumes. `.ci/soak container` builds that image.
type container struct {
	w       *internet
	image   string
	name    string
	ns      string // the host's network
	volumes string // has data, files and backup
}

func newContainer(w *internet, ns string) *container {
	c := &container{w: w, image: os.Getenv("LOCKSTEP_IMAGE"), name: ns, ns: ns, volumes: w.t.TempDir()}
	for _, volume := range []string{"data", "files", "backup"} {
		must(w.t, os.Mkdir(c.path(volume), 0o755))
	}
	must(w.t, os.Chown(c.path("backup"), containerUID, containerGID))
	w.t.Cleanup(func() {
		if w.t.Failed() {
			log, _ := c.try("logs", "--tail", "40", c.name)
			w.t.Logf("log of the container:\n%s", log)
		}
		_, _ = c.try("rm", "--force", "--time", "0", c.name) // It may be gone.
	})
	return c
}

func skipWithoutImage(t *testing.T) {
	if os.Getenv("LOCKSTEP_IMAGE") == "" {
		t.Skip("LOCKSTEP_IMAGE is not set; run `.ci/soak container`")
	}
	requirePrograms(t, "podman", "runc")
}

func (c *container) path(name string) string { return filepath.Join(c.volumes, name) }

// try runs podman without systemd, and returns all that it prints.
func (c *container) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // Cleaning up outlasts the test's context.
	defer cancel()
	options := []string{"--runtime", "runc", "--cgroup-manager", "cgroupfs", "--events-backend", "none"}
	output, err := exec.CommandContext(ctx, "podman", append(options, args...)...).CombinedOutput()
	return string(output), err
}

func (c *container) podman(args ...string) string {
	c.w.t.Helper()
	output, err := c.try(args...)
	if err != nil {
		c.w.t.Fatalf("podman %q: %v\n%s", args, err, output)
	}
	return output
}

// runArgs returns the arguments that do what packaging/compose.yaml does, with the namespace as the host's network.
func (c *container) runArgs(options ...string) []string {
	return slices.Concat([]string{
		"run", "--name", c.name, "--pull", "never", "--network", "ns:/run/netns/" + c.ns, "--dns", servicesAddress, "--http-proxy=false",
		"--ulimit", "nofile=4096", "--ulimit", "nproc=4096", // Podman's defaults are more than some machines allow.
		"--env", fmt.Sprint("PUID=", containerUID), "--env", fmt.Sprint("PGID=", containerGID), "--env", "TZ=Europe/Berlin",
		"--volume", c.path("data") + ":/data", "--volume", c.path("files") + ":/files", "--volume", c.path("backup") + ":/backup",
	}, options, []string{c.image})
}

// start starts a new container, waits until it is healthy, and returns the link in its log.
func (c *container) start(options ...string) (link string) {
	c.w.t.Helper()
	c.podman(c.runArgs(append(options, "--detach")...)...)
	eventually(c.w.t, c.w.ctx, "a healthy container with a link in its log", func() bool {
		link = newestSignInLink(c.podman("logs", c.name))
		_, err := c.try("healthcheck", "run", c.name)
		return link != "" && err == nil
	})
	return link
}

// remove checks that the container stops cleanly, and deletes it.
func (c *container) remove() {
	c.w.t.Helper()
	c.podman("stop", "--time", "60", c.name)
	if status := strings.TrimSpace(c.podman("inspect", "--format", "{{.State.ExitCode}}", c.name)); status != "0" {
		c.w.t.Errorf("the container has stopped with status %s", status)
	}
	c.podman("rm", c.name)
}

// expect runs a command in the container, and checks that it prints a phrase, whatever its status is.
func (c *container) expect(phrase string, command ...string) {
	c.w.t.Helper()
	output, _ := c.try(append([]string{"exec", c.name}, command...)...)
	if !strings.Contains(strings.Join(strings.Fields(output), " "), phrase) {
		c.w.t.Errorf("%q does not print %q:\n%s", command, phrase, output)
	}
}

func (c *container) withOldKernel() string {
	return "--security-opt=seccomp=" + c.w.file("seccomp.json", oldKernel)
}

// addMedia puts a HEIC photo and a video into the folder, as another program on the NAS would. Go can decode neither.
func (c *container) addMedia(name, fixture string) {
	t := c.w.t
	made := t.TempDir()
	mustRun(t, "cp", filepath.Join("testdata/photos", fixture), filepath.Join(made, name+".heic"))
	// The title makes the content new, so that no earlier thumbnail fits.
	mustRun(t, "ffmpeg", "-f", "lavfi", "-i", "testsrc=s=640x480:d=0.2", "-metadata", "title="+name, filepath.Join(made, name+".mp4"))
	mustRun(t, "install", "-m", "644", "-o", fmt.Sprint(containerUID), "-g", fmt.Sprint(containerGID),
		"-t", c.path("files/Family"), filepath.Join(made, name+".heic"), filepath.Join(made, name+".mp4"))
}

// seeThumbnails waits until the Photos page has n tiles with a picture.
func (b *browser) seeThumbnails(n int) {
	b.t.Helper()
	b.until(fmt.Sprint(n, " thumbnails"), `(n) => {
		const loaded = [...document.querySelectorAll(".photo-grid img")].filter((img) => img.naturalWidth).length;
		return loaded === n || String(loaded);
	}`, n)
}

// An owner who has only a Start button, a log and a browser sets up a NAS, and later replaces its container.
func TestContainer(t *testing.T) {
	skipWithoutImage(t)
	w := newInternetWithDNS(t)
	w.ctx = testContext(t, 12*time.Minute)
	ca := w.startAuthority(usualLifetime)
	home := w.household("home")
	nas := home.add("nas")
	laptop := home.add("laptop")
	home.forward(nas, true)
	w.setName(siteName, home.address)
	visitorNS, _ := w.attachPublic("visitor")
	visitor := w.webClient(visitorNS, ca.root)
	c := newContainer(w, nas.namespace)

	t.Log("the first start")
	link := c.start()
	b := w.browser(laptop.namespace)
	b.setUpServer(link)
	b.addFirstFolder("/files/Family")
	b.addFirstBackup("/backup")
	b.addFirstPerson("Sam")
	b.choosePublicName(ca)
	w.waitPage(visitor, "https://"+siteName)

	t.Log("previews with Landlock")
	c.addMedia("first", "plain.heic")
	c.podman("exec", c.name, "lockstep", "wait")
	b.click("Photos")
	b.seeThumbnails(2)

	t.Log("a new container, on a kernel without Landlock")
	c.remove()
	c.start(c.withOldKernel(), withChroot)
	w.waitPage(visitor, "https://"+siteName)
	c.addMedia("second", "with-thumbnail.heic")
	c.podman("exec", c.name, "lockstep", "wait")
	address, _, _ := strings.Cut(link, "#")
	b.load(address) // The browser is still signed in, and knows the certificate.
	b.click("Photos")
	b.seeThumbnails(4)
	b.click("People")
	b.see("Sam")
	c.podman("exec", c.name, "lockstep", "history", "gc") // This updates the backup at once, and not after five minutes.
	b.click("Backup")
	b.see("Up to date")
	c.expect("vips and ffmpeg make previews", "lockstep", "doctor")
	c.remove()
	c.checkOwner()
}

// checkOwner checks that nothing in the volumes belongs to another user.
func (c *container) checkOwner() {
	must(c.w.t, filepath.Walk(c.volumes, func(path string, info os.FileInfo, err error) error {
		if err != nil || path == c.volumes {
			return err
		}
		if owner := info.Sys().(*syscall.Stat_t); owner.Uid != containerUID || owner.Gid != containerGID {
			c.w.t.Errorf("%s belongs to %d:%d", path, owner.Uid, owner.Gid)
		}
		return nil
	}))
}

func TestContainerSettings(t *testing.T) {
	skipWithoutImage(t)
	w := newInternetWithDNS(t)
	c := newContainer(w, w.household("home").add("nas").namespace)

	t.Log("a volume with somebody else's files is not taken over")
	must(t, os.WriteFile(c.path("files/theirs"), nil, 0o644))
	output, err := c.try(c.runArgs("--rm")...)
	if err == nil || !strings.Contains(output, "cannot write to /files") || !strings.Contains(output, "PUID") {
		t.Errorf("got %v:\n%s", err, output)
	}
	must(t, os.Remove(c.path("files/theirs")))

	t.Log("it stops cleanly while it waits to be set up")
	c.start("--env", "UMASK=007", withChroot)
	c.expect("Umask: 0007", "cat", "/proc/1/status")
	c.expect("NoNewPrivs: 1", "cat", "/proc/1/status")
	c.expect("CapEff: 0000000000040000", "cat", "/proc/1/status") // only SYS_CHROOT
	c.expect("CET", "date", "--date", "2027-01-01", "+%Z")
	c.expect("BEGIN CERTIFICATE", "head", "-1", "/etc/ssl/certs/ca-certificates.crt")
	c.expect("==== go: LICENSE", "cat", "/usr/share/doc/lockstep/THIRD_PARTY_LICENSES")
	c.remove()

	t.Log("with user in place of PUID, and no Landlock, the decoders are refused")
	c.podman(append(c.runArgs("--rm"), "machine", "init")...)
	c.start(c.withOldKernel(), "--user", fmt.Sprint(containerUID, ":", containerGID), "--cap-drop", "ALL")
	c.expect("add the capability SYS_CHROOT", "lockstep", "doctor")
	c.remove()
	c.checkOwner()
}
