package manager

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/retention"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// HistoryThin is the value of the history setting that selects thin history.
const HistoryThin = "thin"

const (
	keyMode       = "mode"
	keyHistory    = "history"
	keyXattrs     = "xattrs"
	keyOwners     = "owners"
	keyPrivileged = "privileged"
)

// setting describes one key of `folder set`. Keys with get and put are local to the node. The
// others are replicated as options of the folder record.
type setting struct {
	key    string
	values string // allowed values for display, default first
	// check reports whether a value is valid.
	check func(value string) bool
	// normalize, if set, replaces check. It validates a value and returns its canonical form.
	normalize    func(value string) (string, error)
	defaultValue string
	get          func(s local.Settings) string
	put          func(s *local.Settings, value string)
}

// settings lists all valid keys in display order.
var settings = []setting{
	{key: "conflicts", values: "copy|history", check: oneOf("copy", "history"), defaultValue: "copy"},
	{key: meta.OptionMerge, values: "none|text", check: oneOf("none", meta.MergeText), defaultValue: "none"},
	{key: retention.Option, values: "all|RULES, such as all=30d,daily=1y", normalize: normalizeRetention, defaultValue: retention.Everything},
	{key: meta.OptionCopies, values: "a number from 1 to 256", check: validCopies},
	{key: keyXattrs, values: "false|true", check: oneOf("false", "true"), defaultValue: "false"},
	{key: keyOwners, values: "false|true", check: oneOf("false", "true"), defaultValue: "false"},
	{
		key: keyMode, values: "both|send|receive", check: oneOf("both", "send", "receive"), defaultValue: "both",
		get: func(s local.Settings) string { return s.Mode },
		put: func(s *local.Settings, v string) { s.Mode = v },
	},
	{
		key: keyOnly, values: "PATTERNS, such as docs,/photos/2026 or *,!/big", normalize: normalizeOnly, defaultValue: "*",
		get: func(s local.Settings) string { return s.Only },
		put: func(s *local.Settings, v string) { s.Only = v },
	},
	{
		key: keyHistory, values: "auto|full|thin", check: oneOf("auto", "full", HistoryThin), defaultValue: "auto",
		get: func(s local.Settings) string { return s.History },
		put: func(s *local.Settings, v string) { s.History = v },
	},
	{
		key: keyPrivileged, values: "false|true", check: oneOf("false", "true"), defaultValue: "false",
		get: func(s local.Settings) string { return s.Privileged },
		put: func(s *local.Settings, v string) { s.Privileged = v },
	},
}

// validCopies also accepts an empty value, which restores the default.
func validCopies(v string) bool {
	_, ok := meta.ParseCopies(v)
	return ok || v == ""
}

// Offer returns this node's offer to keep the history of f. A node that syncs only part of f does
// so to save space, and makes no offer unless it has history=full.
func (m *Manager) Offer(f id.Folder) meta.Offer {
	set, err := m.opts.Local.Settings(f)
	switch {
	case err != nil || m.Engine(f) == nil || set.History == HistoryThin:
		return meta.OfferNone
	case set.History != "":
		return meta.OfferFull
	case set.Only != "":
		return meta.OfferNone
	}
	return meta.OfferAuto
}

// KeepsFull reports whether f is set to history=full on this node, whether or not its engine has started.
func KeepsFull(db *local.DB, f id.Folder) bool {
	set, err := db.Settings(f)
	return err == nil && set.History != "" && set.History != HistoryThin
}

// keyOnly is the setting that selects the paths a node syncs.
const keyOnly = "only"

// normalizeOnly validates "only" patterns. Patterns that select everything become "*".
func normalizeOnly(v string) (string, error) {
	o, err := ignore.ParseOnly(v)
	if bad, ok := errors.AsType[*ignore.OnlyError](err); ok {
		return "", reason.Errorf(reason.InvalidSetting, "only=%q: %w", v, err).WithDetail(bad.Hint)
	}
	if o == nil {
		return "*", err
	}
	return o.String(), err
}

// normalizeRetention validates a retention policy. The state machine accepts any text, so that
// different Lockstep versions cannot disagree about a command.
func normalizeRetention(v string) (string, error) {
	p, err := retention.Parse(v)
	if err != nil {
		return "", badPolicy(v, err)
	}
	return p.String(), nil
}

func (s setting) isLocal() bool { return s.put != nil }

func (s setting) scope() string {
	if s.isLocal() {
		return api.ScopeNode
	}
	return api.ScopeCluster
}

func oneOf(values ...string) func(string) bool {
	return func(v string) bool { return slices.Contains(values, v) }
}

// splitSettings validates settings and separates replicated from local ones.
func splitSettings(set map[string]string) (replicated, own map[string]string, err error) {
	replicated, own = make(map[string]string), make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(set)) {
		i := slices.IndexFunc(settings, func(s setting) bool { return s.key == key })
		if i < 0 {
			var known []string
			for _, s := range settings {
				known = append(known, s.key)
			}
			return nil, nil, reason.Errorf(reason.UnknownSetting, "set folder: unknown setting %q", key).
				WithDetail(strings.Join(known, ", "))
		}
		s := settings[i]
		value := set[key]
		if s.normalize != nil {
			if value, err = s.normalize(value); err != nil {
				return nil, nil, err
			}
		} else if !s.check(value) {
			return nil, nil, reason.Errorf(reason.InvalidRequest, "set folder: invalid value %s=%q: use %s", key, value, s.values)
		}
		if s.isLocal() {
			own[key] = value
		} else {
			replicated[key] = value
		}
	}
	return replicated, own, nil
}

// applySettings copies validated local settings into s. Defaults are stored as empty strings.
func applySettings(s *local.Settings, set map[string]string) {
	for _, k := range settings {
		if v, ok := set[k.key]; ok && k.isLocal() {
			if v == k.defaultValue {
				v = ""
			}
			k.put(s, v)
		}
	}
}

// showSettings lists the effective settings. own is nil if the folder is not synced on this
// node.
func showSettings(options map[string]string, own *local.Settings) (out []api.FolderSetting) {
	for _, s := range settings {
		v := options[s.key]
		if s.isLocal() {
			if own == nil {
				continue
			}
			v = s.get(*own)
		}
		if v == "" {
			v = s.defaultValue
		}
		out = append(out, api.FolderSetting{Key: s.key, Value: v, Scope: s.scope(), Values: s.values})
	}
	return out
}

// badPolicy converts a retention syntax error to a usage error.
func badPolicy(text string, err error) error {
	if bad, ok := errors.AsType[*retention.SyntaxError](err); ok {
		return reason.Errorf(reason.InvalidSetting, "retention=%q: %w", text, err).WithDetail(bad.Hint)
	}
	return reason.Errorf(reason.InvalidRequest, "retention=%q: %w", text, err)
}

// FolderSet changes settings. It validates all of them first, and commits the replicated ones
// before the local ones, because the cluster may reject them.
func (s *Service) FolderSet(ctx context.Context, r api.FolderSetRequest) (api.FolderSettings, error) {
	var res api.FolderSettings
	replicated, own, err := splitSettings(r.Set)
	if err != nil {
		return res, err
	}
	rec, err := s.manager.ByName(r.Name)
	if err != nil {
		return res, err
	}
	e := s.manager.Engine(rec.ID)
	if len(own) > 0 && e == nil {
		return res, reason.Errorf(reason.SettingsNotLocal, "set folder: %q is not on this machine, so it has no local settings", r.Name).
			WithFolder(r.Name)
	}
	if mode, ok := own[keyMode]; ok {
		if err := checkMode(e, r.Name, mode); err != nil {
			return res, err
		}
	}
	if own[keyPrivileged] == "true" && os.Geteuid() != 0 {
		return res, reason.Errorf(reason.NeedsRoot, "set folder: privileged=true needs a daemon that runs as root")
	}
	if len(replicated) > 0 {
		if err := s.setOptions(ctx, rec, replicated); err != nil {
			return res, err
		}
	}
	if len(own) > 0 {
		if err := s.manager.updateSettings(ctx, rec.ID, errSettingsChanged, func(st *local.Settings) {
			applySettings(st, own)
		}); err != nil {
			if errors.Is(err, folder.ErrPaused) {
				return res, PausedError("set folder", r.Name)
			}
			return res, fmt.Errorf("set folder: %w", err)
		}
		if only, ok := own[keyOnly]; ok {
			if err := s.manager.waitReconciled(ctx, rec.ID); err != nil && only != "*" {
				return res, reason.Errorf(reason.ExcludedNotStored, "set folder: only=%s is set, but the excluded files are not stored in history yet: %w", only, err).
					WithFolder(r.Name)
			}
		}
	}
	res, err = s.settingsOf(rec.ID)
	if err != nil {
		return res, err
	}
	if e := s.manager.Engine(rec.ID); e != nil {
		res.Unmatched, err = s.unmatched(ctx, rec.ID, e.Root(), own[keyOnly])
	}
	return res, err
}

// setOptions commits replicated settings.
func (s *Service) setOptions(ctx context.Context, rec meta.Folder, options map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	const action = "set folder"
	if err := s.opts.Quorum.WaitLeader(ctx); err != nil {
		return s.opts.Quorum.CommitError(action, err, "nothing was changed")
	}
	out, err := s.proposer.Do(ctx, meta.FolderCmd{Op: meta.FolderSet, ID: rec.ID, Options: options})
	if err != nil {
		return s.opts.Quorum.CommitError(action, err, cluster.HintQueued)
	}
	if out.Kind == meta.Refused {
		return fmt.Errorf("set folder: %s", out.Reason)
	}
	return s.manager.applyOptions(rec.ID)
}

func (s *Service) settingsOf(f id.Folder) (res api.FolderSettings, err error) {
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
	replication, err := v.Replication(f)
	options := map[string]string{meta.OptionCopies: strconv.Itoa(replication.Copies)}
	maps.Copy(options, rec.Options)
	return api.FolderSettings{Name: rec.Name, ID: f.String(), Settings: showSettings(options, own)}, err
}
