package accepted

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/sysmem"
)

// The daemon and the child process of a share talk through the child's standard streams.
//
// On stdin, the daemon sends a line with the number of Lockstep processes that share the machine's memory, whenever
// that number changes. The child exits when stdin is closed. The operating system closes it however the daemon dies,
// so no child is left behind.
//
// On stdout, the child writes one line when it is ready. On stderr, it writes its log as JSON.

const (
	// processesVariable names the environment variable that gives the child the initial number of processes. The child
	// cannot wait for the first line on stdin instead: after an upgrade, a daemon of an earlier release may start the
	// new program, and such a daemon sends no lines.
	processesVariable = "LOCKSTEP_SHARE_PROCESSES"
	// stopTimeout is how long a child may take to exit.
	stopTimeout = 15 * time.Second
	// maxLogLine is the length in bytes at which a child's log lines are cut.
	maxLogLine = 16 << 10
	// logRate, in lines per second, and logBurst limit how much a child can write to the daemon's log. The limit is
	// lifted when debug logging is on.
	logRate  = 10
	logBurst = 1000
	// exitMessage marks the log record in which a child reports the error that makes it exit. The parent returns that
	// error instead of logging the record.
	exitMessage = "exiting"
)

// InChildProcess returns a RunFunc that starts a process. command returns the program and the arguments
// for a share's home directory. That program must call ServeParent.
func InChildProcess(command func(dir string) []string) RunFunc {
	return func(ctx context.Context, dir string, log *slog.Logger, ready func()) error {
		args := command(dir)
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.SysProcAttr = childAttributes()
		processes, _ := sysmem.Processes()
		cmd.Env = append(cmd.Environ(), processesVariable+"="+strconv.Itoa(processes))
		cmd.WaitDelay = stopTimeout
		lifeline, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		cmd.Cancel = lifeline.Close
		cmd.Stdout = &readySignal{ready: ready}
		output, outputWriter := io.Pipe()
		cmd.Stderr = outputWriter

		var failure string
		var relaying sync.WaitGroup
		relaying.Go(func() { failure = relayLog(output, log) })
		exited := make(chan struct{})
		relaying.Go(func() { sendProcesses(lifeline, exited) })
		err = cmd.Run()
		close(exited)
		outputWriter.Close()
		relaying.Wait()
		if err != nil && failure != "" {
			return errors.New(failure)
		}
		if err != nil {
			return fmt.Errorf("run the share's process: %w", err)
		}
		return nil
	}
}

// sendProcesses keeps a child informed of the number of processes, until it has exited.
func sendProcesses(lifeline io.Writer, exited <-chan struct{}) {
	for {
		processes, changed := sysmem.Processes()
		if _, err := fmt.Fprintln(lifeline, processes); err != nil {
			return // The child is exiting.
		}
		select {
		case <-changed:
		case <-exited:
			return
		}
	}
}

// divideMemory parses the number of processes that the parent has sent, and limits this process to its share of the
// memory. It ignores text that is not a number, such as an unset environment variable.
func divideMemory(text string) {
	if processes, err := strconv.Atoi(text); err == nil {
		sysmem.Divide(processes)
	}
}

// readySignal calls ready at the first write.
type readySignal struct {
	once  sync.Once
	ready func()
}

func (r *readySignal) Write(p []byte) (int, error) {
	r.once.Do(r.ready)
	return len(p), nil
}

// relayLog copies a child's log until it ends. It returns the child's reason for failing, if it gave one.
func relayLog(output io.Reader, log *slog.Logger) (failure string) {
	ctx := context.Background()
	limiter := rate.NewLimiter(logRate, logBurst)
	if log.Enabled(ctx, slog.LevelDebug) {
		limiter.SetLimit(rate.Inf)
	}
	lines := bufio.NewReaderSize(output, maxLogLine)
	dropped := 0
	for {
		line, _, err := lines.ReadLine()
		if err != nil {
			return failure
		}
		record := parseLogLine(line)
		switch {
		case record.Message == exitMessage:
			failure = valueOf(record, "error")
		case !log.Enabled(ctx, record.Level):
		case !limiter.Allow():
			dropped++
		default:
			if dropped > 0 {
				record.Add("dropped_lines", dropped)
				dropped = 0
			}
			_ = log.Handler().Handle(ctx, record) // There is nowhere to report a failure to log.
		}
	}
}

// parseLogLine converts a line from slog.JSONHandler. Any other line, such as a part of a stack trace,
// becomes an attribute.
func parseLogLine(line []byte) slog.Record {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.UseNumber()
	var head struct {
		Level   slog.Level `json:"level"`
		Message string     `json:"msg"`
	}
	if decoder.Decode(&fields) != nil || json.Unmarshal(line, &head) != nil {
		record := slog.NewRecord(time.Now(), slog.LevelError, "output of a shared folder's process", 0)
		record.Add("text", string(line))
		return record
	}
	record := slog.NewRecord(time.Now(), head.Level, head.Message, 0)
	delete(fields, slog.TimeKey)
	delete(fields, slog.LevelKey)
	delete(fields, slog.MessageKey)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		record.Add(key, fields[key])
	}
	return record
}

func valueOf(record slog.Record, key string) (value string) {
	for attr := range record.Attrs {
		if attr.Key == key {
			value = attr.Value.String()
		}
	}
	return value
}

// ServeParent is the child's end of InChildProcess. It calls run for the home directory dir, and cancels run's context
// when the parent is gone or wants the child to exit. log must write JSON to stderr.
//
// ServeParent returns while run is still going in two cases: if run does not stop within stopTimeout of being
// canceled, or if abort yields an error. The process must therefore exit once ServeParent has returned.
func ServeParent(ctx context.Context, dir string, log *slog.Logger, run RunFunc, abort <-chan error) error {
	// Once the parent has died, stderr is a broken pipe. Without this, the next log line would kill the process before
	// it has shut down cleanly.
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	divideMemory(os.Getenv(processesVariable))
	ended := make(chan error, 2)
	go func() { ended <- run(ctx, dir, log, func() { fmt.Println("ready") }) }()
	go func() {
		lifeline := bufio.NewScanner(os.Stdin)
		for lifeline.Scan() { // A read error is treated like the closing of stdin.
			divideMemory(lifeline.Text())
		}
		cancel()
		time.Sleep(stopTimeout)
		ended <- errors.New("it did not stop in time")
	}()
	var err error
	select {
	case err = <-ended:
	case err = <-abort:
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		reportExit(log, err)
	}
	return err
}

// reportExit tells the parent why this process is about to fail.
func reportExit(log *slog.Logger, err error) { log.Error(exitMessage, "error", api.ErrorText(err)) }
