package summary

import (
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// OnlyCopies returns a clause for each folder that says what would be lost with the machine.
func OnlyCopies(machine string, folders []api.OnlyCopy) []string {
	var clauses []string
	for _, f := range folders {
		what := f.Folder
		if f.Person != "" {
			what += fmt.Sprintf(" (%s's own folder)", f.Person)
		}
		backup := "and no backup has all of them"
		if len(f.Backups) > 0 {
			backup = "apart from the backup in " + strings.Join(f.Backups, ", ")
		}
		clause := fmt.Sprintf("%s may have the only copy of the current files in %s, %s", machine, what, backup)
		clauses = append(clauses, clause)
	}
	return clauses
}
