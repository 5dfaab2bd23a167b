package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
)

// dist has the pages as `make console` builds them, each file compressed with gzip. It is empty in a program that was built without them.
//
//go:embed all:dist
var dist embed.FS

// Built tells whether the program has the pages.
func Built() bool {
	p := embedded()
	return p.has("index.html")
}

// pages serves the files of the browser's program.
type pages struct{ files fs.FS }

func embedded() pages {
	sub, err := fs.Sub(dist, "dist")
	if err != nil {
		panic("the name is valid: " + err.Error())
	}
	return pages{sub}
}

func (p *pages) has(name string) bool {
	_, err := fs.Stat(p.files, name+".gz")
	return err == nil
}

var contentTypes = map[string]string{ //nolint:gochecknoglobals // a table, never written
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml", ".txt": "text/plain; charset=utf-8", ".woff2": "font/woff2",
}

// notBuilt is the page of a program without the console.
const notBuilt = `<!doctype html><html lang="en"><title>Hive</title><h1>This binary has no web console</h1>
<p>Install a release, or run <code>make console build</code>, which requires Node.js and npm.
All features are also available through the <code>hive</code> and <code>aws</code> commands.</p></html>`

// ServeHTTP answers with a file, or with the first page for the addresses that the browser's program makes up itself.
func (p *pages) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		refuse(w, http.StatusMethodNotAllowed, "MethodNotAllowed", "Only GET and HEAD are allowed.")
		return
	}
	name := strings.TrimPrefix(path.Clean(r.URL.Path), "/")
	asset := strings.HasPrefix(name, "assets/")
	if !asset && (name == "" || !p.has(name)) {
		name = "index.html"
	}
	packed, err := fs.ReadFile(p.files, name+".gz")
	switch {
	case errors.Is(err, fs.ErrNotExist) && asset:
		http.NotFound(w, r)
		return
	case err != nil:
		w.Header().Set("Content-Type", contentTypes[".html"])
		w.WriteHeader(http.StatusNotImplemented)
		_, _ = io.WriteString(w, notBuilt) // a client that has gone needs no answer
		return
	}
	h := w.Header()
	h.Set("Content-Type", contentTypes[path.Ext(name)])
	if asset { // its name has a hash of its content
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	} else {
		sum := sha256.Sum256(packed)
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", `"`+hex.EncodeToString(sum[:8])+`"`)
	}
	h.Set("Vary", "Accept-Encoding")
	if r.Header.Get("If-None-Match") != "" && r.Header.Get("If-None-Match") == h.Get("ETag") {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		_, _ = w.Write(packed) // likewise
		return
	}
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		http.Error(w, "the page is corrupt", http.StatusInternalServerError)
		return
	}
	_, _ = io.Copy(w, plain) // likewise
}
