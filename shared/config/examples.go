package config

// objectExamples show the form of objects for which people write one value.
var objectExamples = []struct {
	path    lazy
	example string
}{
	{lazyRegexp(`^callers\.[^.]+\.budgets\.`), "write budgets: {PROVIDER: {month: {limit: 5M, per: month}}}"},
	{lazyRegexp(`^callers\.[^.]+\.(allow|deny)\b`), "write rules by provider, such as {PROVIDER: [{http_method: DELETE, path: /files/*}]}"},
	{lazyRegexp(`^callers\.[^.]+\.tokens\[`), "a token is a secret: write {value_env: NAME}, {value_file: PATH} or {sha256: HASH}"},
	{lazyRegexp(`^providers\.[^.]+\.websocket$`), "write websocket: {} to allow sockets, or leave it out"},
	{lazyRegexp(`^plans\.[^.]+\.pushed$`), "write pushed: {per_message: 1}, or per_byte"},
	{lazyRegexp(`^notify\[`), "the URL is a secret: write {url_env: NAME} or {url_file: PATH}"},
}

// objectRemedy says what to write where an object belongs.
func objectRemedy(path string) string {
	for _, e := range objectExamples {
		if e.path().MatchString(path) {
			return e.example
		}
	}
	return "write `name: value` fields"
}
