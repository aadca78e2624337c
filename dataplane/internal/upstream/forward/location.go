package forward

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Location brings the value of a Location or Content-Location, which may be a path of
// the provider's, under the prefix by which clients reach it: sent as it is, the path
// would lead to nothing here (RFC 9110 §10.2.2). keyPath is the Credential's PathPrefix.
// What is no absolute path, or lies beside the upstream's base path, is returned as it
// is: a whole URL names another place, and a path without a slash in front is relative
// to what the client asked for.
func Location(value, prefix []byte, basePath string, keyPath []byte) []byte {
	if len(value) == 0 || value[0] != '/' || len(value) > 1 && value[1] == '/' {
		return value
	}
	rest, ok := cutPath(value, []byte(basePath))
	if !ok {
		return value
	}
	rest, _ = cutPath(rest, keyPath)
	return append(append(make([]byte, 0, len(prefix)+len(rest)), prefix...), rest...)
}

// IsLocation reports whether the field of that name holds what Location rewrites.
func IsLocation(name []byte) bool {
	return http1.EqualFold(name, "location") || http1.EqualFold(name, "content-location")
}

// cutPath removes whole segments from the beginning of a path.
func cutPath(path, segments []byte) (rest []byte, ok bool) {
	rest, ok = bytes.CutPrefix(path, segments)
	if !ok || len(rest) > 0 && rest[0] != '/' && rest[0] != '?' && rest[0] != '#' {
		return path, false
	}
	return rest, true
}

// IsUploadURL reports whether the field of that name holds the address of a resumable upload at
// Google. Its SDKs need a whole URL there. Some replace its scheme and host, and all keep its path.
func IsUploadURL(name []byte) bool {
	return http1.EqualFold(name, "x-goog-upload-url") || http1.EqualFold(name, "x-goog-upload-control-url")
}
