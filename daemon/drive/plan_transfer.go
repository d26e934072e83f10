package drive

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// transfer plans a rename or a copy.
func (p *changePlanner) transfer() error {
	from := id.Path(p.From)
	source, err := p.existing(from)
	if err != nil {
		return err
	}
	to, err := p.destination()
	if err != nil {
		return err
	}
	isCopy := p.Action == api.DriveCopy
	switch {
	case from == p.path && !isCopy:
		p.plan.result = source
		return nil
	case from.Below(p.path) && !p.Recursive:
		return refusedAt(reason.DriveNotEmpty, p.path)
	case p.path.Within(from), from.Below(p.path):
		return refusedAt(reason.DriveInvalidPath, p.path)
	case isCopy && source.Kind == entry.Dir && !p.Recursive:
		return refusedAt(reason.DriveIsDirectory, from)
	}
	target := p.replacedEntry(to, source)
	if source.Kind == entry.File && target.Kind == entry.File {
		p.transferContent(source, target)
		return nil
	}
	if err := p.makeWay(source, target); err != nil {
		return err
	}
	p.plan.addsPath = true
	if source.Kind == entry.Dir {
		p.plan.sourceDir = source.ID
	}
	if !isCopy {
		p.plan.result = p.update(source, source.At(to.location))
		return nil
	}
	p.plan.result = p.create(p.withAttributes(p.copyOf(source, to.location)))
	return p.copyChildren(source, p.plan.result.ID)
}

// replacedEntry returns the entry that the client means to replace, or zero. If that is not the occupant,
// both stay, and the rules find another name for the newcomer.
func (p *changePlanner) replacedEntry(to slot, source entry.Version) entry.Version {
	if p.hasSeen(to.occupant) {
		return to.occupant
	}
	// A program that saves by renaming must not make another conflict copy each time.
	heir := p.baseEntry()
	isConflictCopy := heir.IsLive() && heir.Version == p.base.Version && to.occupant.Exists()
	if alias, ok := p.tree.Alias(p.base.Version); ok && isConflictCopy && heir.ID != source.ID {
		if alias.Proposed == to.location && alias.Actual == heir.Location {
			return heir
		}
	}
	return entry.Version{}
}

// transferContent edits the file target, which keeps its owner and its extended attributes.
func (p *changePlanner) transferContent(source, target entry.Version) {
	old := target
	next := target.Entry
	if !target.SameContent(source.Entry) {
		old = p.asSeen(target)
		next.Content = source.Content
		next.ModTime = p.now
	}
	if p.Action == api.DriveRename {
		next.Attributes = next.With(entry.Mode|entry.ModTime, source.Attributes)
		p.update(source, entry.Entry{})
	}
	p.plan.result = p.update(old, p.withAttributes(next))
}

// makeWay removes target, if it exists and source may replace it.
func (p *changePlanner) makeWay(source, target entry.Version) error {
	switch {
	case !target.Exists():
		return nil
	case p.Recursive:
	case target.Kind == entry.Dir && source.Kind != entry.Dir:
		return refusedAt(reason.DriveIsDirectory, p.path)
	case target.Kind != entry.Dir && source.Kind == entry.Dir:
		return refusedAt(reason.DriveNotDirectory, p.path)
	}
	return p.remove(p.asSeen(target))
}

// copyOf returns a new entry with the content and the mode of x.
func (p *changePlanner) copyOf(x entry.Version, at entry.Location) entry.Entry {
	return entry.Entry{Kind: x.Kind, Location: at, Content: x.Content, Attributes: entry.Attributes{Mode: x.Mode, ModTime: p.now}}
}

func (p *changePlanner) copyChildren(source entry.Version, into entry.ID) error {
	if source.Kind != entry.Dir {
		return nil
	}
	for child := range p.tree.Children(source.ID) {
		if len(p.plan.changes) >= command.MaxChanges {
			return p.tooMany()
		}
		x := p.tree.Head(child)
		made := p.create(p.copyOf(x, entry.Location{Parent: into, Name: x.Name}))
		if err := p.copyChildren(x, made.ID); err != nil {
			return err
		}
	}
	return nil
}
