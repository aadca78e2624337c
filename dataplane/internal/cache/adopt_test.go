package cache

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

func TestAdopt(t *testing.T) {
	m := Meta{Status: 200, Stored: 5, InitialAge: 7, Lifetime: int64(time.Minute), IfError: absent}
	field := func(name, value string) http1.Field { return http1.Field{Name: []byte(name), Value: []byte(value)} }
	passes := func(name []byte) bool { return !http1.EqualFold(name, "x-secret") }
	for name, tc := range map[string]struct {
		change func(m *Meta) []http1.Field
		cut    int
		ok     bool
	}{
		"an answer":          {change: func(*Meta) []http1.Field { return []http1.Field{field("A", "1"), field("B", "")} }, ok: true},
		"without fields":     {change: func(*Meta) []http1.Field { return nil }, ok: true},
		"cut":                {change: func(*Meta) []http1.Field { return []http1.Field{field("A", "1")} }, cut: 1},
		"a part":             {change: func(m *Meta) []http1.Field { m.Status = 206; return nil }},
		"no status":          {change: func(m *Meta) []http1.Field { m.Status = 0; return nil }},
		"a failure":          {change: func(m *Meta) []http1.Field { m.Status = 503; return nil }},
		"fresh for ever":     {change: func(m *Meta) []http1.Field { m.Lifetime = 1<<63 - 1; return nil }},
		"from the future":    {change: func(m *Meta) []http1.Field { m.InitialAge = -2; return nil }},
		"a split value":      {change: func(*Meta) []http1.Field { return []http1.Field{field("A", "1\r\nB: 2")} }},
		"no name":            {change: func(*Meta) []http1.Field { return []http1.Field{field("", "1")} }},
		"one that stays out": {change: func(*Meta) []http1.Field { return []http1.Field{field("X-Secret", "1")} }},
	} {
		written := m
		fields := tc.change(&written)
		head := AppendHead(nil, &written, fields)
		ok := Adopt(head[:len(head)-tc.cut], 42, passes)
		if ok != tc.ok {
			t.Errorf("%s: %v", name, ok)
		}
		if read, _, _ := ParseHead(head); ok && (read.Stored != 42 || read.Lifetime != m.Lifetime) {
			t.Errorf("%s: %+v", name, read)
		}
	}
	if Adopt(nil, 0, passes) {
		t.Error("nothing was taken for an answer")
	}
}
