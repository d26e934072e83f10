package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/lockstep-sync/lockstep/cli/output"
)

func newVersionCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return runVersion(a) },
	}
}

func runVersion(a *app) error {
	if a.out.JSON {
		return output.PrintJSON(a.out.Stdout, struct {
			Version string `json:"version"`
			Go      string `json:"go"`
			OS      string `json:"os"`
			Arch    string `json:"arch"`
		}{a.node.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH})
	}
	_, err := fmt.Fprintln(a.out.Stdout, versionLine(a))
	return err
}

func versionLine(a *app) string {
	return fmt.Sprintf("lockstep %s (%s, %s/%s)", a.node.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
