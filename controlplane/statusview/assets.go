package statusview

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"net/http"
	"strings"
	"sync"
	"time"
)

// assetTypes are the media types of the assets, by file name.
var assetTypes = map[string]string{
	"status.css": "text/css; charset=utf-8",
	"status.js":  "text/javascript; charset=utf-8",
	"icon.svg":   "image/svg+xml",
}

// asset is a file as it is served. Its version is a short hash of the content.
type asset struct {
	content []byte
	version string
}

// servedAssets are hashed at first use.
var servedAssets = sync.OnceValue(func() map[string]asset {
	assets := make(map[string]asset, len(assetTypes))
	for name := range assetTypes {
		content, err := files.ReadFile("assets/" + name)
		if err != nil {
			panic(err) // The files are embedded, so every test sees this.
		}
		sum := fnv.New64a()
		sum.Write(content)
		assets[name] = asset{content: content, version: fmt.Sprintf("%016x", sum.Sum64())}
	}
	return assets
})

// assetURL is relative to the page.
func assetURL(name string) string {
	return strings.TrimPrefix(AssetsPath, "/") + name + "?v=" + servedAssets()[name].version
}

// Assets serves what the page refers to below AssetsPath. A browser may keep an
// asset for ever, because the address has its version.
func Assets() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, below := strings.CutPrefix(r.URL.Path, AssetsPath)
		served, known := servedAssets()[name]
		if !below || !known {
			http.NotFound(w, r)
			return
		}
		h := w.Header()
		h.Set("Content-Type", assetTypes[name])
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("ETag", `W/"`+served.version+`"`) // It is weak because the server may compress the asset.
		h.Set("Cache-Control", "no-cache")
		if r.URL.Query().Get("v") == served.version {
			h.Set("Cache-Control", "public, max-age=31536000, immutable")
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(served.content))
	})
}
