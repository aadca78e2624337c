package store

import (
	"reflect"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

func TestAPartOfADayHasTheSameRows(t *testing.T) {
	rows := func(name string) []wire.Usage {
		return []wire.Usage{{Plan: "p", Name: name, Requests: 1}}
	}
	counted := map[string][]wire.Usage{"a": rows("c"), "callers": rows("c"), "counted_callers": rows("c")}
	for name, day := range map[string]wire.Day{
		"only usage":            {Usage: rows("u")},
		"everything":            {Usage: rows("u"), Callers: rows("c"), CountedCallers: counted, Methods: rows("m")},
		"rules like fields":     {Usage: rows(`,"callers":`), Callers: rows(`,"counted_callers":`), CountedCallers: counted},
		"processes like fields": {Usage: rows("u"), Counted: counted, Callers: rows("c")},
	} {
		s, date := newTestStore(t), usage.Date(time.Now().AddDate(0, 0, -1))
		day.Head = wire.Now()
		s.put(t, wire.DaysBucket, date, wire.EncodeAt(wire.DaysBucket, date, day))
		for _, detail := range []Detail{OnlyUsage, WithCallers, WholeDay} {
			got, err := s.day(t.Context(), s.bucket(wire.DaysBucket), date, detail)
			hasCallers := detail == OnlyUsage || reflect.DeepEqual(got.Callers, day.Callers)
			hasRest := detail != WholeDay || reflect.DeepEqual(got, day)
			if err != nil || !reflect.DeepEqual(got.Usage, day.Usage) || !hasCallers || !hasRest {
				t.Errorf("%s, up to %s: %+v, %v", name, detail, got, err)
			}
		}
	}
}
