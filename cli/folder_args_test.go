package cli

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// folderFixture has three folders. The directory of "old" is called like the folder "photos".
func folderFixture(t *testing.T) (w *fixture, home string) {
	w = newFixture(t)
	home = realPath(t.TempDir())
	for _, dir := range []string{"Meine Bücher/Old", "Pictures", "photos"} {
		if err := os.MkdirAll(filepath.Join(home, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	books := api.Folder{Name: "meine-bucher", Title: "Meine Bücher", Path: filepath.Join(home, "Meine Bücher")}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{
			books,
			{Name: "photos", Path: filepath.Join(home, "Pictures")},
			{Name: "old", Path: filepath.Join(home, "photos")},
		}, nil
	})
	api.OpRemovedFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.RemovedFolder, error) {
		return []api.RemovedFolder{{Name: books.Name, Path: books.Path}}, nil
	})
	return w, home
}

// received returns the arguments and the values of flags with which a command would run, or else the error.
func (w *fixture) received(t *testing.T, line ...string) (got string) {
	root := newRootCommand(newApp(w.Deps))
	cmd, _, err := root.Find(line)
	if err != nil {
		t.Fatal(err)
	}
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		cmd.Flags().Visit(func(f *pflag.Flag) { args = append(args, strings.Trim(f.Value.String(), "[]")) })
		got = strings.Join(args, " ")
		return nil
	}
	root.SetArgs(line)
	if err := root.ExecuteContext(t.Context()); err != nil {
		return err.Error()
	}
	return got
}

func TestEveryCommandResolvesFolders(t *testing.T) {
	t.Parallel()
	w, home := folderFixture(t)
	// The NAME or PATH of these is something other than an existing folder.
	others := regexp.MustCompile(`^lockstep ((machine|person|device|backup|remote|share|history tag|tag|debug profile)\b.* NAME|` +
		`(up|folder add|share accept) PATH|folder move NEWPATH)$`)
	mayBeFolder := regexp.MustCompile(`FOLDER|NAME|PATH`)
	check := func(before []string, takesOnlyFolders bool) {
		spellings := []string{"meine-bucher", "MEINE-BUCHER", "meine bücher", "Meine Bu\u0308cher"}
		if takesOnlyFolders { // The daemon resolves the paths of the others.
			spellings = append(spellings, filepath.Join(home, "Meine Bücher")+"/", "Meine Bücher:")
		}
		for _, typed := range spellings {
			got := w.received(t, append(slices.Clone(before), typed)...)
			if !strings.HasSuffix(strings.TrimSuffix(got, ":"), "meine-bucher") {
				t.Errorf("%q with %q gets %q", before, typed, got)
			}
		}
	}
	for queue := newRootCommand(newApp(w.Deps)).Commands(); len(queue) > 0; queue = queue[1:] {
		cmd := queue[0]
		queue = append(queue, cmd.Commands()...)
		line := strings.Fields(cmd.CommandPath())[1:]
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			placeholder, usage := pflag.UnquoteUsage(f)
			takesFolder := strings.HasPrefix(placeholder, "FOLDER") || strings.Contains(usage, "folder NAME")
			if takesFolder && f.Name != "name" {
				check(append(slices.Clone(line), "--"+f.Name), true)
			}
		})
		for _, word := range strings.Fields(cmd.Use)[1:] {
			word = strings.Trim(word, "[]")
			if mayBeFolder.MatchString(word) && !others.MatchString(cmd.CommandPath()+" "+word) {
				check(line, !strings.Contains(word, "PATH") && !strings.Contains(word, "@"))
			}
			line = append(line, "x")
		}
	}
}

func TestFolderOrPath(t *testing.T) {
	t.Parallel()
	w, home := folderFixture(t)
	const refused = "could be the folder"
	for _, c := range []struct{ dir, line, want string }{
		{"", "folder rm photos", refused},
		{"", "history purge photos", refused},
		{"", "rollback photos@1", refused},
		{"", "folder rm photos:", "photos"},
		{"", "folder rm ./photos", "old"},
		{"", "status photos", "photos"},
		{"", "history cat Photos:A@b.txt@2", "photos:A@b.txt@2"},
		{"", "share add Pictures:Trip Old", "photos:Trip Old"},
		{"", "conflicts show Photos#1", "photos#1"},
		{"", "history purge --list ./Pictures", "photos true"},
		{"", "folder add Old", "Old"},
		{"Meine Bücher", "folder rm .", "meine-bucher"},
		{"Meine Bücher", "share add ./Old sam", "./Old sam"},
		{"Meine Bücher", "share add Old sam", refused},
		{"Meine Bücher", "history purge Old", "Old"},
		{"Meine Bücher", "history purge Photos", refused},
		{"Meine Bücher", "log Photos", "photos"},
	} {
		w.Getwd = func() (string, error) { return filepath.Join(home, c.dir), nil }
		got := w.received(t, strings.Fields(c.line)...)
		if strings.Contains(got, refused) {
			got = refused
		}
		if got != c.want {
			t.Errorf("%s in ~/%s gets %q, want %q", c.line, c.dir, got, c.want)
		}
	}
}
