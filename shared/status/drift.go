package status

import (
	"fmt"
	"strings"
)

// Drift says where the configuration in force differs from its file. It holds no values.
type Drift struct {
	Paths []string `json:"paths" doc:"The first 20 settings that differ."`
	More  int      `json:"more,omitempty" doc:"The number of additional settings that differ."`
}

// String lists the paths in one line, which is empty for nil.
func (d *Drift) String() string {
	if d == nil {
		return ""
	}
	text := strings.Join(d.Paths, ", ")
	if d.More > 0 {
		text += fmt.Sprintf(" (+%d)", d.More)
	}
	return text
}
