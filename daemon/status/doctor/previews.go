package doctor

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/sandbox"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

const (
	withoutVips   = "HEIC, AVIF and very large photos have no preview, and other previews take longer"
	withoutFFmpeg = "videos have no picture"
)

// checkPreviews never finds a problem, because syncing needs no previews.
func checkPreviews(f Facts) []api.Finding {
	return orDefault(missingDecoders(f.Decoders), ok("vips and ffmpeg make previews of photos and videos, in a sandbox"))
}

func missingDecoders(d thumbnail.Decoders) (found []api.Finding) {
	if d.Sandbox != nil {
		unconfined := note("vips and ffmpeg are not used (%v), so %s; %s", d.Sandbox, withoutVips, withoutFFmpeg)
		if errors.Is(d.Sandbox, sandbox.ErrNoChroot) {
			return []api.Finding{unconfined.
				WithFix("in the container's settings, use PUID and PGID in place of \"user\", and add the capability SYS_CHROOT")}
		}
		return []api.Finding{unconfined.
			WithFix("for those previews, use Linux 5.13 or later with Landlock enabled, or Lockstep's container on a kernel with seccomp")}
	}
	if d.Vips != nil {
		found = append(found, unusable("vips", d.Vips, withoutVips, "libvips-tools (vips-tools on Fedora)"))
	}
	if d.HEIC != nil {
		found = append(found, about("vips", note("vips cannot read HEIC, so most photos from iPhones have no preview").
			WithFix("install the package libheif-plugin-libde265 (vips-heif and libheif-freeworld on Fedora)")))
	}
	if d.FFmpeg != nil {
		found = append(found, unusable("ffmpeg", d.FFmpeg, withoutFFmpeg, "ffmpeg"))
	}
	return found
}

func unusable(program string, cause error, cost, packageName string) api.Finding {
	if errors.Is(cause, thumbnail.ErrNotInstalled) {
		return about(program, note("%s is not installed, so %s", program, cost).WithFix("install the package "+packageName))
	}
	return about(program, note("%s does not run in the sandbox (%v), so %s", program, cause, cost).
		WithFix("use your system's own package "+packageName+", and not a script, a snap or a copy in another place"))
}
