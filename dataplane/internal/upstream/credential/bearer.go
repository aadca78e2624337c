package credential

import "bytes"

// HeaderFor is the header line that carries the key in a request for that path, with its CRLF.
func (c *Credential) HeaderFor(path []byte) []byte {
	for _, prefix := range c.bearerPaths {
		rest, found := bytes.CutPrefix(path, prefix)
		if found && (len(rest) == 0 || rest[0] == '/') {
			return c.bearerLine
		}
	}
	return c.HeaderLine
}
