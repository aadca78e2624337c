package metering

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// The media types of forms.
const (
	URLEncoded = "application/x-www-form-urlencoded"
	Multipart  = "multipart/form-data"
)

// FormType is the value of the first Content-Type that names a media type, or nil.
func FormType(fields []http1.Field, media string) []byte {
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "content-type") {
			continue
		}
		for item := range bytes.SplitSeq(f.Value, []byte{','}) {
			item = bytes.TrimSpace(item)
			if len(item) >= len(media) && http1.EqualFold(item[:len(media)], media) {
				return f.Value
			}
		}
	}
	return nil
}

// DeclaresForm reports whether a request says that its body is a form of either kind.
func DeclaresForm(fields []http1.Field) bool {
	return FormType(fields, URLEncoded) != nil || FormType(fields, Multipart) != nil
}
