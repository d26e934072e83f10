package folder

import (
	"fmt"
	"os"
	"testing"
)

// TestRemovedAsItComes: a program that waits for files removes or renames each as soon as it is there,
// before this node has looked at what it has put in place. Nothing comes back.
func TestRemovedAsItComes(t *testing.T) {
	for _, what := range []string{"new", "edited", "moved"} {
		for _, how := range []string{"removed", "renamed"} {
			t.Run(what+"/"+how, func(t *testing.T) {
				c := startCluster(t, 2)
				a, b := c.nodes[0], c.nodes[1]
				if what != "new" {
					b.write("f", "1")
				}
				b.write("old", "text")
				c.settled()
				p, text, place := "f", "2", "materialize/placed"
				if what == "moved" {
					p, text, place = "g", "text", "materialize/moved"
				}
				onceAt(t, place, func() {
					err := os.Rename(a.path(p), a.path("taken"))
					if err == nil && how == "removed" {
						err = os.Remove(a.path("taken"))
					}
					if err != nil {
						t.Error(err)
					}
				})
				if what == "moved" {
					b.rename("old", "g")
				} else {
					b.write("f", text)
				}
				b.committed()
				eventually(t, "it to be gone", func() error {
					if _, there := c.tree()[p]; there || c.head().Node != a.id {
						return fmt.Errorf("history has\n%s", renderTree(c.tree()))
					}
					return nil
				})
				c.done()
				b.gone(p)
				if how == "renamed" {
					b.has("taken", text)
				}
				c.noRecords()
			})
		}
	}
}
