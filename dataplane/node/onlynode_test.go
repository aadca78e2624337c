package node

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit"
)

func TestRedisAndAPlanNeedAController(t *testing.T) {
	const (
		provider = "providers: {api: {upstream: 'http://127.0.0.1:1', auth: {type: none}"
		noPlan   = provider + "}}\n"
		plan     = provider + ", plan: own}}\nplans: {own: {windows: {month: {limit: 100, per: month}}}}\n"
		budget   = noPlan + "callers: {job: {addresses: [127.0.0.1], budgets: {api: {day: {limit: 5, per: day}}}}}\nproxy: {unknown_callers: refuse}\n"
	)
	for name, row := range map[string]struct {
		yaml, redis, nats    string
		isOnly               bool
		isRefused, isAdvised bool
	}{
		"a plan":            {yaml: plan, redis: "true", isRefused: true},
		"a budget":          {yaml: budget, redis: "true", isRefused: true},
		"Redis in the file": {yaml: plan + "proxy: {shared_cache: redis}", isRefused: true},
		"no plan":           {yaml: noPlan, redis: "true", isAdvised: true},
		"the only node":     {yaml: plan, redis: "true", isOnly: true},
		"a controller":      {yaml: plan, redis: "true", nats: "nats://127.0.0.1:1"},
		"no Redis":          {yaml: plan, redis: "false"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "config.yaml")
			testkit.Must(t, os.WriteFile(file, []byte(row.yaml), 0o600))
			o := DefaultOptions()
			o.Source, o.NATSURL, o.OnlyNode, o.DataDir, o.LogDir = FileSource(file), row.nats, row.isOnly, t.TempDir(), t.TempDir()
			o.Lookup = func(name string) (string, bool) {
				value, ok := map[string]string{"REDIS_ENABLED": row.redis, "REDIS_HOST": "127.0.0.1", "REDIS_PORT": "1"}[name]
				return value, ok
			}
			_, warnings, err := Check(o)
			isAdvised := slices.ContainsFunc(warnings, func(p config.Problem) bool { return strings.Contains(p.Message, "count for each node") })
			if (err != nil) != row.isRefused || isAdvised != row.isAdvised {
				t.Errorf("%v, %+v", err, warnings)
			}
			if !row.isRefused {
				return
			}
			if _, err := New(o); !errors.Is(err, errPlanWithoutController) {
				t.Errorf("the start ends with %v", err)
			}
		})
	}
}

func TestRefusalNamesFilesThatExist(t *testing.T) {
	for _, file := range []string{"deploy/k8s/base/controller.yaml", "docs/operate/migrate-from-openresty.md"} {
		if _, err := os.Stat("../../" + file); err != nil || !strings.Contains(errPlanWithoutController.Error(), file) {
			t.Errorf("%s: %v", file, err)
		}
	}
}
