package config

// A program stops at a stored revision whose format version is newer than its own, and changes nothing.
// Without that version, 0.14.0 would take a revision with unknown settings for damage, and return to an
// older one. So each schema level after that of 0.14.0 has a format version of its own.

// lastOfFirstFormat is the highest schema level with format version 1. It never changes.
const lastOfFirstFormat = 25

// NewestFormat is the highest format version of a revision that this program reads.
func NewestFormat() int { return 1 + SchemaLevel() - lastOfFirstFormat }

// Format is the format version for a revision with this document: that of the lowest schema level that
// reads it. A higher one would block a rollback that loses nothing.
func (d *Document) Format() int { return d.formatSince(lastOfFirstFormat) }

func (d *Document) formatSince(first int) int {
	level := first
	for level < SchemaLevel() && d.Compatibility(level).Unreadable != nil {
		level++
	}
	return 1 + level - first
}
