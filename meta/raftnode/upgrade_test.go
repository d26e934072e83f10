package raftnode

import (
	"testing"
	"testing/synctest"
)

// After an upgrade that changes the rules version, old entries are compacted. A new member then
// needs a snapshot, but up-to-date members do not. If the version is the same, the log is left
// alone.
func TestRulesChangeCompactsLog(t *testing.T) {
	for _, tt := range []struct {
		name      string
		rules     uint64 // 0 for a log that predates the version key
		truncated bool
	}{{"same version", stableRules, false}, {"no version", 0, true}, {"different version", stableRules + 1, true}} {
		t.Run(tt.name, func(t *testing.T) {
			runCluster(t, 4, Timings{}, func(t *testing.T, c *cluster) {
				old, late := c.hosts[:3], c.hosts[3]
				for _, h := range old {
					c.start(h)
				}
				a := c.author(1)
				c.admit(a, old...)
				c.wantVoters(3)
				want := texts("x", 20)
				for _, s := range want {
					c.propose(a, textBody(s, 1))
				}
				c.waitForContent(want)
				lastOld := old[0].node.Committed().Index
				for _, h := range old {
					c.shutdown(h)
					if err := h.log.SetUint64(keyRules, tt.rules); err != nil {
						t.Fatal(err)
					}
				}
				check := func(h *host) {
					t.Helper()
					synctest.Wait()
					first, _ := h.log.FirstIndex()
					rules, _ := h.log.GetUint64(keyRules)
					truncated := first == lastOld && h.node.snaps.Newest() > lastOld
					if truncated != tt.truncated || !truncated && first != 1 || rules != stableRules {
						t.Errorf("log starts at %d; last old entry %d, newest snapshot %d, rules version %d", first, lastOld, h.node.snaps.Newest(), rules)
					}
					if h.node.fsm.restored.Load() != 0 {
						t.Error("an up-to-date member was sent a snapshot")
					}
					c.checkNoGap(h)
				}
				c.start(old[2])
				c.start(old[1])
				check(c.leader())
				c.start(old[0])
				want = append(want, "after")
				c.propose(a, textBody("after", 1))
				c.waitForContent(want)
				for _, h := range old {
					check(h)
				}
				c.start(late)
				c.admit(a, late)
				c.waitForContent(want)
				if got := late.node.fsm.restored.Load() != 0; got != tt.truncated {
					t.Errorf("the new member got a snapshot: %v", got)
				}
				c.crash(old[0])
				c.start(old[0])
				c.waitForContent(want)
			})
		})
	}
}
