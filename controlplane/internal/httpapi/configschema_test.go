package httpapi

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"apiproxy.internal/shared/config"
)

var update = flag.Bool("update", false, "write deploy/config/config.schema.json")

// The schema beside the samples is that of the program, accepts what the parser
// accepts, and tells an editor of slips.
func TestConfigSchema(t *testing.T) {
	const folder = "../../../deploy/config/"
	if *update {
		if err := os.WriteFile(folder+"config.schema.json", ConfigSchema(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(folder + "config.schema.json"); err != nil || !bytes.Equal(text, ConfigSchema()) {
		t.Errorf("deploy/config/config.schema.json is out of date (%v); run go test -run ConfigSchema ./controlplane/internal/httpapi -update", err)
	}
	parsed, err := jsonschema.UnmarshalJSON(bytes.NewReader(ConfigSchema()))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("config.schema.json", parsed); err != nil {
		t.Fatal(err)
	}
	schema, err := compiler.Compile("config.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	check := func(text []byte) error {
		text, err := config.ToJSON(text)
		if err != nil {
			t.Fatal(err)
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return schema.Validate(value)
	}
	samples, _ := filepath.Glob(folder + "*.yaml")
	valid, _ := filepath.Glob("../../../shared/config/testdata/valid/*")
	if len(samples) == 0 || len(valid) == 0 {
		t.Fatal("there are no samples")
	}
	for _, file := range append(samples, valid...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		doc, _, err := config.ParseFile(text, func(string) (string, bool) { return "", false })
		if err != nil {
			continue // an expected outcome beside the documents
		}
		if err := check(text); err != nil {
			t.Errorf("%s is refused: %v", file, err)
		}
		if err := check(doc.JSON()); err != nil {
			t.Errorf("the canonical form of %s is refused: %v", file, err)
		}
	}
	if err := check([]byte("rate_limit: {global: {rate: '${RATE:-300}', burst: '${BURST}'}}\nproxy: {cache_ttl: '${TTL:-60s}'}")); err != nil {
		t.Errorf("variables are refused: %v", err)
	}
	for _, slip := range []string{
		"proxy: {cache_til: 60s}", "proxy: {cache_ttl: 60}", "rate_limit: {global: {burst: 5}}", "rate_limit: {global: {rate: 5r/s}}",
		"circuit_breaker: {failure_threshold: 0}", "providers: {web: {cache_mode: on}}",
	} {
		if check([]byte(slip)) == nil {
			t.Errorf("%s is accepted", slip)
		}
	}
}
