package folders

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/retention"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// HistoryThin is the value of the history setting that selects thin history.
const HistoryThin = "thin"

const keyHistory = "history"

// setting is one key of `folder set`. A key without get and put is replicated, under
// its own name, as an option of the folder's record.
type setting struct {
	key    string
	values string // what it can be, for people; the default first
	// check says whether the value is one that has an effect.
	check func(value string) bool
	// mend, if not nil, is check with words, and the value as it is kept.
	mend func(value string) (string, error)
	// unset is the value where nothing is set.
	unset string
	get   func(s local.Settings) string
	put   func(s *local.Settings, value string)
}

// settings is every key that is known, in the order in which they are shown. What is
// not here is refused: a setting without effect would be a promise.
var settings = []setting{
	{key: "conflicts", values: "copy|history", check: oneOf("copy", "history"), unset: "copy"},
	{key: meta.OptionMerge, values: "none|text", check: oneOf("none", meta.MergeText), unset: "none"},
	{key: retention.Option, values: "all|RULES, such as all=30d,daily=1y", mend: mendRetention, unset: retention.Everything},
	{
		key: "mode", values: "both|send|receive", check: oneOf("both", "send", "receive"), unset: "both",
		get: func(s local.Settings) string { return s.Mode },
		put: func(s *local.Settings, v string) { s.Mode = v },
	},
	{
		key: keyOnly, values: "PATTERNS, such as docs,/photos/2026 or *,!/big", mend: mendOnly, unset: "*",
		get: func(s local.Settings) string { return s.Only },
		put: func(s *local.Settings, v string) { s.Only = v },
	},
	{
		key: keyHistory, values: "full|thin", check: oneOf("full", HistoryThin), unset: "full",
		get: func(s local.Settings) string {
			if s.Lossy {
				return s.History + " --accept-loss"
			}
			return s.History
		},
		put: func(s *local.Settings, v string) { s.History = v },
	},
}

// keyOnly is the setting that restricts what a node keeps.
const keyOnly = "only"

// mendOnly checks patterns; those of everything are kept as "*".
func mendOnly(v string) (string, error) {
	o, err := ignore.ParseOnly(v)
	if bad, is := errors.AsType[*ignore.OnlyError](err); is {
		return "", control.Errorf(control.CodeUsage, "only=%q: %w", v, err).WithHint("%s", bad.Hint)
	}
	if o == nil {
		return "*", err
	}
	return o.String(), err
}

// mendRetention checks a policy here, where it is set: the state machine takes any text, so
// that members of different versions never judge one differently.
func mendRetention(v string) (string, error) {
	p, err := retention.Parse(v)
	if err != nil {
		return "", badPolicy(v, err)
	}
	return p.String(), nil
}

func (s setting) ofNode() bool { return s.put != nil }

func (s setting) scope() string {
	if s.ofNode() {
		return control.ScopeNode
	}
	return control.ScopeCluster
}

func oneOf(values ...string) func(string) bool {
	return func(v string) bool { return slices.Contains(values, v) }
}

// splitSettings checks what is to be set, and parts what is replicated from what is
// this node's.
func splitSettings(set map[string]string) (replicated, own map[string]string, err error) {
	replicated, own = make(map[string]string), make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(set)) {
		i := slices.IndexFunc(settings, func(s setting) bool { return s.key == key })
		if i < 0 {
			var known []string
			for _, s := range settings {
				known = append(known, s.key)
			}
			return nil, nil, control.Errorf(control.CodeUsage, "set folder: there is no setting %q", key).
				WithHint("there are %s", strings.Join(known, ", "))
		}
		s := settings[i]
		value := set[key]
		if s.mend != nil {
			if value, err = s.mend(value); err != nil {
				return nil, nil, err
			}
		} else if !s.check(value) {
			return nil, nil, control.Errorf(control.CodeUsage, "set folder: %s=%q: want %s", key, value, s.values)
		}
		if s.ofNode() {
			own[key] = value
		} else {
			replicated[key] = value
		}
	}
	return replicated, own, nil
}

// applySettings puts checked values into this node's settings. A default is kept as
// nothing, so that it stays the default.
func applySettings(s *local.Settings, set map[string]string) {
	for _, k := range settings {
		if v, ok := set[k.key]; ok && k.ofNode() {
			if v == k.unset {
				v = ""
			}
			k.put(s, v)
		}
	}
}

// showSettings lists the settings that hold. own is nil where this node does not keep
// the folder.
func showSettings(options map[string]string, own *local.Settings) (out []control.FolderSetting) {
	for _, s := range settings {
		v := options[s.key]
		if s.ofNode() {
			if own == nil {
				continue
			}
			v = s.get(*own)
		}
		if v == "" {
			v = s.unset
		}
		out = append(out, control.FolderSetting{Key: s.key, Value: v, Scope: s.scope(), Values: s.values})
	}
	return out
}

// badPolicy tells why a policy is none, and what would be one.
func badPolicy(text string, err error) error {
	out := control.Errorf(control.CodeUsage, "retention=%q: %w", text, err)
	if bad, is := errors.AsType[*retention.SyntaxError](err); is {
		out = out.WithHint("%s", bad.Hint)
	}
	return out
}

// FolderSet implements control.Service. Everything is checked first; then what is
// replicated is committed, and this node's own is kept last: it cannot be refused.
func (s *Service) FolderSet(ctx context.Context, r control.FolderSetRequest) (control.FolderSettings, error) {
	var res control.FolderSettings
	replicated, own, err := splitSettings(r.Set)
	if err != nil {
		return res, err
	}
	rec, err := s.manager.ByName(r.Name)
	if err != nil {
		return res, err
	}
	if len(own) > 0 && s.manager.Engine(rec.ID) == nil {
		return res, control.Errorf(control.CodeFailed, "set folder: %q is not on this node, so it has no settings of this node", r.Name).
			WithHint("add it with `lockstep folder add PATH --name %s`", r.Name)
	}
	if r.AcceptLoss && own[keyHistory] != HistoryThin {
		return res, control.Errorf(control.CodeUsage, "set folder: --accept-loss goes with history=thin")
	}
	if own[keyHistory] == HistoryThin && !r.AcceptLoss {
		if err := s.opts.CheckThin(ctx, rec.ID); err != nil {
			return res, err
		}
	}
	if len(replicated) > 0 {
		if err := s.setOptions(ctx, rec, replicated); err != nil {
			return res, err
		}
	}
	if len(own) > 0 {
		if err := s.manager.setOwn(ctx, rec.ID, errSettings, func(st *local.Settings) {
			if _, is := own[keyHistory]; is {
				st.Lossy = r.AcceptLoss
			}
			applySettings(st, own)
		}); err != nil {
			if errors.Is(err, folder.ErrPaused) {
				return res, PausedError("set folder", r.Name)
			}
			return res, control.Errorf(control.CodeFailed, "set folder: %w", err)
		}
		if history, is := own[keyHistory]; is && !r.AcceptLoss {
			if e := s.manager.Engine(rec.ID); e != nil {
				e.TakeOver() // where it has failed before, at once
			}
			if err := s.opts.WaitPacked(ctx, rec.ID); err != nil {
				return res, control.Errorf(control.CodeFailed, "set folder: history=%s holds, but the newest versions are not all in the home yet: %w", history, err).
					WithHint("it goes on by itself; what you write over while `lockstep status` says so may be missing in history")
			}
		}
		if only, is := own[keyOnly]; is {
			if err := s.manager.compared(ctx, rec.ID); err != nil && only != "*" {
				return res, control.Errorf(control.CodeFailed, "set folder: only=%s holds, but what history needs of the rest is not stored yet: %w", only, err).
					WithHint("remove nothing of the rest before `lockstep status` says that folder %q goes on", r.Name)
			}
		}
	}
	return s.settingsOf(rec.ID)
}

// setOptions commits replicated settings.
func (s *Service) setOptions(ctx context.Context, rec meta.Folder, options map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	const what = "set folder"
	if err := s.opts.Quorum.WaitLeader(ctx); err != nil {
		return s.opts.Quorum.CommitError(what, err, "nothing was set")
	}
	out, err := s.proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderSet, ID: rec.ID, Options: options})
	if err != nil {
		return s.opts.Quorum.CommitError(what, err, cluster.HintQueued)
	}
	if out.Kind == meta.Refused {
		return control.Errorf(control.CodeFailed, "set folder: %s", out.Reason)
	}
	return nil
}

func (s *Service) settingsOf(f id.Folder) (res control.FolderSettings, err error) {
	v := s.machine.View()
	defer v.Close()
	rec, _, err := v.Folder(f)
	if err != nil {
		return res, err
	}
	var own *local.Settings
	if s.manager.Engine(f) != nil {
		st, err := s.local.Settings(f)
		if err != nil {
			return res, err
		}
		own = &st
	}
	return control.FolderSettings{Name: rec.Name, ID: f.String(), Settings: showSettings(rec.Options, own)}, nil
}
