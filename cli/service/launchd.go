package service

import (
	"context"
	"os/exec"
)

// launchdJob is the library's template for the job, as launchd.plist(5) describes it. The library's own can only
// restart a daemon always, which would undo `lockstep stop`, or never. This one restarts it unless it exits with 0.
//
// launchd has no growing delay. ThrottleInterval is the least time between two starts, so it holds back only a daemon
// that keeps failing. It also delays `launchctl start`, so it must stay below the minute for which commands wait.
const launchdJob = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
	<key>Label</key>
	<string>{{Name | html}}</string>
	<key>ProgramArguments</key>
	<array>
		<string>{{Path | html}}</string>
{{range Arguments}}		<string>{{. | html}}</string>
{{end}}	</array>
	<key>RunAtLoad</key>
	<true/>
	<key>KeepAlive</key>
	<dict>
		<key>SuccessfulExit</key>
		<false/>
	</dict>
	<key>ThrottleInterval</key>
	<integer>45</integer>
	<key>ExitTimeOut</key>
	<integer>60</integer>
	<key>StandardErrorPath</key>
	<string>{{StandardErrorPath | html}}</string>
	{{if UserName}}<key>UserName</key>
	<string>{{UserName | html}}</string>
	{{end}}</dict>
</plist>
`

// startLaunchdJob starts the job, so that launchd watches the daemon. launchd knows the job only if it was installed
// before the login, or has been started since.
func (s *Instance) startLaunchdJob(ctx context.Context) error {
	if err := exec.CommandContext(ctx, "/bin/launchctl", "start", s.name).Run(); err == nil {
		return nil
	}
	return s.Start()
}
