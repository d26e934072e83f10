package thumbnail

import (
	"bytes"
	"context"
	_ "embed" // for sampleHEIC
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/sandbox"
)

// recheckAfter is how soon a Cache notices that a decoder was installed or removed.
const recheckAfter = 10 * time.Second

// ErrNotInstalled means that a program is not in PATH.
var ErrNotInstalled = errors.New("it is not installed")

//go:embed sample.heic
var sampleHEIC []byte

// libraryTraces match files whose time changes when a library or a plugin is installed.
var libraryTraces = []string{
	"/etc/ld.so.cache", "/usr/lib*/vips-modules-*", "/usr/lib/*-linux-*/vips-modules-*",
	"/usr/lib*/libheif", "/usr/lib*/libheif/plugins", "/usr/lib/*-linux-*/libheif/plugins",
}

// Decoders says what keeps this machine from using each program. An error is nil if it works.
type Decoders struct {
	// Sandbox is set if no program can be confined. The others are then nil.
	Sandbox error
	// Vips and FFmpeg are ErrNotInstalled, or say why the program does not run.
	Vips, FFmpeg error
	// HEIC is set if vips runs, but lacks the plugin for that format.
	HEIC error
}

// CheckDecoders tries the programs. It is safe for concurrent use.
func CheckDecoders(ctx context.Context) Decoders {
	if err := sandbox.Available(); err != nil {
		return Decoders{Sandbox: err}
	}
	found := findPrograms()
	report := Decoders{Vips: found.vips.try(ctx), FFmpeg: found.ffmpeg.try(ctx)}
	if report.Vips == nil {
		sample := Image{Size: int64(len(sampleHEIC)), Read: func(_ context.Context, offset, length int64) ([]byte, error) {
			return sampleHEIC[offset : offset+length], nil
		}}
		check := job{image: sample, size: Small, programs: found, limit: decodeTime}
		_, report.HEIC = check.runVips(ctx, span{0, sample.Size})
	}
	return report
}

// A program is a decoder. Its path is empty if it is missing or unusable.
type program struct{ path, versionFlag string }

// try reports why the program does not run in the sandbox.
func (p program) try(ctx context.Context) error {
	if p.path == "" {
		return ErrNotInstalled
	}
	result, err := sandbox.Run(ctx, sandbox.Command{
		Path: p.path, Args: []string{p.versionFlag}, Env: programEnv, Memory: programBudget(), Time: decodeTime, Output: 1 << 20,
	})
	if _, hasFailed := errors.AsType[sandbox.ExitError](err); hasFailed {
		return fmt.Errorf("%w: %.200q", err, bytes.TrimSpace(result.Log))
	}
	return err
}

// programs are the decoders at one time.
type programs struct {
	vips, ffmpeg program
	// stamp changes with anything that may let the machine decode a file that it has refused.
	stamp string
}

func findPrograms() programs {
	found := programs{vips: program{lookPath("vips"), "--version"}, ffmpeg: program{lookPath("ffmpeg"), "-version"}}
	paths := []string{found.vips.path, found.ffmpeg.path}
	for _, pattern := range libraryTraces {
		matches, _ := filepath.Glob(pattern) // The patterns are valid.
		paths = append(paths, matches...)
	}
	found.stamp = fmt.Sprint(programBudget() >> 26) // The total memory varies a little between boots.
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			found.stamp += fmt.Sprint(" ", info.ModTime().Unix(), info.Size())
		}
	}
	return found
}

func lookPath(name string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		return ""
	}
	return path
}

// toolbox knows which programs work. It is safe for concurrent use.
type toolbox struct {
	mu      sync.Mutex
	checked time.Time
	usable  programs
}

// current returns the programs that run in the sandbox.
func (t *toolbox) current() programs {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.checked) < recheckAfter {
		return t.usable
	}
	found := findPrograms()
	if found != t.usable { // This also tries a program again that has failed before.
		for _, p := range []*program{&found.vips, &found.ffmpeg} {
			if p.path != "" && p.try(context.Background()) != nil {
				p.path = ""
				found.stamp += " without " + p.versionFlag
			}
		}
	}
	t.usable = found
	t.checked = time.Now()
	return found
}
