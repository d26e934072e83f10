package thumbnail

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/sandbox"
)

const (
	// maxBuiltinBytes is the size of the largest file that Go's decoders get.
	maxBuiltinBytes = 48 << 20
	// copyBytes is how much of a program's input is fetched at a time.
	copyBytes = 8 << 20
	// maxIndexBlocks limits the search for the parts of a RAW file or a video.
	maxIndexBlocks = 32
)

// programEnv gives a decoder one thread, whose memory is predictable, and turns off the loaders that vips does not trust.
// VIPS_NOVECTOR keeps vips from generating code, which crashes it under the systemd units, where no memory may become executable.
var programEnv = []string{
	"VIPS_BLOCK_UNTRUSTED=1", "VIPS_CONCURRENCY=1", "VIPS_DISC_THRESHOLD=1g", "VIPS_NOVECTOR=1",
	"MALLOC_ARENA_MAX=1", "OMP_NUM_THREADS=1", "OPENBLAS_NUM_THREADS=1",
}

// demuxers has ffmpeg's name for each format of video. None of them is a playlist.
var demuxers = map[format]string{formatMP4: "mov", formatMKV: "matroska", formatAVI: "avi", formatM2TS: "mpegts"}

// transferInLog finds the curve of a frame in what ffmpeg's filter showinfo prints.
var transferInLog = regexp.MustCompile(`color_trc:([\w-]+)`)

// readError is an error of Image.Read, which says nothing about the image.
type readError struct{ error }

// A job makes one thumbnail.
type job struct {
	image    Image
	size     Size
	programs programs
	// limit is the time that a program gets.
	limit time.Duration
	// builtin has an element for each image that Go's decoders are working on.
	builtin chan struct{}
}

// run returns the upright picture. An error that may pass is a readError, or wraps ErrTryLater or ErrTooLarge.
func (j job) run(ctx context.Context) (_ *image.RGBA, err error) {
	// A file that finds a bug in a parser must not end the daemon. A server would try the same file after each restart.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the decoder has failed: %v", cause)
		}
	}()
	blocks := newBlockReader(ctx, j.image)
	blocks.maxBlocks = maxIndexBlocks
	file := io.NewSectionReader(blocks, 0, j.image.Size)
	kind := formatOf(file)
	photo := span{0, j.image.Size}
	var orientation uint16
	var parts []span
	switch {
	case kind == formatTIFF, kind == formatRAF, kind == formatCR3:
		photo, orientation = embeddedJPEG(file, kind, j.size)
		kind = formatJPEG
	case demuxers[kind] != "" && j.programs.ffmpeg.path != "":
		parts = videoParts(file, kind)
	}
	switch {
	case blocks.err != nil:
		return nil, readError{blocks.err}
	case blocks.parsing > maxParsing:
		return nil, fmt.Errorf("%w: reading the file's index took too long", ErrTryLater)
	case demuxers[kind] != "":
		return j.runFFmpeg(ctx, demuxers[kind], parts)
	case photo.length == 0:
		return nil, errors.New("the file contains no picture")
	}
	if j.image.Size <= blockBytes { // All of it has been fetched already.
		j.image.Read = func(_ context.Context, offset, length int64) ([]byte, error) {
			return blocks.blocks[0][offset : offset+length], nil
		}
	}
	picture, err := j.photo(ctx, kind, photo)
	if err != nil {
		return nil, err
	}
	return turnUpright(picture, orientation), nil
}

// photo prefers vips, which is faster and reads more.
func (j job) photo(ctx context.Context, kind format, part span) (*image.RGBA, error) {
	if j.programs.vips.path != "" && kind != formatOther {
		picture, err := j.runVips(ctx, part)
		_, isRefused := errors.AsType[sandbox.ExitError](err) // It may have been built without this format.
		if !isRefused || kind == formatHEIF {
			return picture, err
		}
	}
	if kind == formatHEIF {
		return nil, errors.New("this format needs the program vips")
	}
	if part.length > min(maxBuiltinBytes, budget()/4) { // The file is in memory besides its pixels.
		return nil, ErrTooLarge
	}
	data, err := j.image.Read(ctx, part.offset, part.length)
	if err != nil {
		return nil, readError{err}
	}
	select {
	case j.builtin <- struct{}{}:
		defer func() { <-j.builtin }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return decodeBuiltin(ctx, data, j.size)
}

// runVips must be given a part in which formatOf has found the signature of a photo. That signature selects the loader.
func (j job) runVips(ctx context.Context, part span) (*image.RGBA, error) {
	input, err := j.load(ctx, part, []span{part})
	if err != nil {
		return nil, err
	}
	defer input.Close()
	if formatOf(input) == formatHEIF {
		if err := detachSharedMetadata(input); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrTryLater, err)
		}
	}
	args := fmt.Sprintf("thumbnail_source [descriptor=0] .ppm[background=255,strip] %d --size down", j.size)
	if hasColorProfile(input) { // Otherwise these options would shift the colors, or fail for a gray photo.
		args += " --import-profile srgb --export-profile srgb"
	}
	picture, _, err := j.runProgram(ctx, j.programs.vips, input, args)
	return picture, err
}

// runFFmpeg returns the first frame of a video, of which it fetches only the given parts.
func (j job) runFFmpeg(ctx context.Context, demuxer string, parts []span) (*image.RGBA, error) {
	if j.programs.ffmpeg.path == "" {
		return nil, errors.New("videos need the program ffmpeg")
	}
	input, err := j.load(ctx, span{0, j.image.Size}, parts)
	if err != nil {
		return nil, err
	}
	defer input.Close()
	options := "-f " + demuxer
	if demuxer == demuxers[formatMP4] {
		options += " -enable_drefs 0 -ignore_editlist 1" // An edit could start in a part that was not fetched.
	}
	factor := fmt.Sprintf("min(1,%d/max(iw*sar,ih))", j.size) // sar is the shape of a pixel.
	filters := fmt.Sprintf("showinfo,scale=w='max(1,round(iw*sar*%s))':h='max(1,round(ih*%[1]s))'", factor)
	// Unlike "pipe:", both of these let ffmpeg seek. The jail has no /proc, and "fd:" needs the ffmpeg 6 or later that it has.
	source := "-protocol_whitelist file -i file:/proc/self/fd/0"
	if sandbox.UsesJail() {
		source = "-protocol_whitelist fd -i fd:"
	}
	picture, log, err := j.runProgram(ctx, j.programs.ffmpeg, input, fmt.Sprintf(
		"-nostdin -hide_banner -nostats -filter_threads 1 -threads 1 %s %s "+
			"-map 0:V:0 -frames:v 1 -vf %s -threads 1 -pix_fmt rgb24 -c:v ppm -f image2pipe pipe:1", options, source, filters))
	if err != nil {
		return nil, err
	}
	if transfer := transferInLog.FindSubmatch(log); transfer != nil {
		if curve, isHDR := hdrCurves[string(transfer[1])]; isHDR {
			toneMap(picture, curve)
		}
	}
	return picture, nil
}

// loaded is what a program reads, and the memory that it takes.
type loaded struct {
	*sandbox.Input
	memory int64
}

// load returns the range whole of the image, in which all but the parts are zeros. The caller must close it.
func (j job) load(ctx context.Context, whole span, parts []span) (loaded, error) {
	allowed := programBudget() / 2
	var memory int64
	for _, part := range parts {
		memory += min(part.length, whole.length, allowed+1)
	}
	if memory > allowed {
		return loaded{}, ErrTooLarge
	}
	file, err := sandbox.NewInput(whole.length)
	if err != nil {
		return loaded{}, fmt.Errorf("%w: %w", ErrTryLater, err)
	}
	for _, part := range parts {
		if err := j.fetch(ctx, file, whole, part); err != nil {
			return loaded{}, errors.Join(err, file.Close())
		}
	}
	return loaded{file, memory}, nil
}

// runProgram returns the picture that a program writes. Spaces separate the args.
func (j job) runProgram(ctx context.Context, p program, from loaded, args string) (_ *image.RGBA, log []byte, _ error) {
	start := time.Now()
	result, err := sandbox.Run(ctx, sandbox.Command{
		Path: p.path, Args: strings.Fields(args), Env: programEnv, Input: from.Input,
		Memory: programBudget() - from.memory, Time: j.limit, Output: maxPPMBytes(j.size), IsBackground: j.image.IsBackground,
	})
	_, isRefused := errors.AsType[sandbox.ExitError](err)
	switch {
	case isRefused:
		return nil, nil, fmt.Errorf("decode the file: %w", err)
	// If the caller has waited for long, this counts as a timeout. A file that hangs would otherwise never reach one.
	case ctx.Err() != nil && time.Since(start) < j.limit/2:
		return nil, nil, ctx.Err()
	case err != nil:
		return nil, nil, fmt.Errorf("%w: %w", ErrTryLater, err)
	}
	picture, err := parsePPM(result.Output, j.size)
	return picture, result.Log, err
}

// fetch copies a part of the image to the input that stands for the range whole.
func (j job) fetch(ctx context.Context, input *sandbox.Input, whole, part span) error {
	part.length = min(part.length, whole.offset+whole.length-part.offset)
	for ; part.length > 0; part = part.skip(copyBytes) {
		data, err := j.image.Read(ctx, part.offset, min(part.length, copyBytes))
		if err != nil {
			return readError{err}
		}
		if _, err := input.WriteAt(data, part.offset-whole.offset); err != nil {
			return fmt.Errorf("%w: %w", ErrTryLater, err)
		}
	}
	return nil
}
