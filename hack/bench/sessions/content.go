package main

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
)

const (
	staticHost, imageHost = "static." + shopDomain, "img." + shopDomain
	libraryHost, adHost   = "cdn.libraries.test", "pixel.adverts.test"

	filePath = "/files/"
	// common is the directory of the files that all documents share, and that a browser may cache.
	common = "common"
	// filesPerDocument is the sum over fileGroups.
	filesPerDocument = 40
	// arrivedFiles is the JavaScript variable in which a document counts the files that have arrived.
	arrivedFiles = "window.arrived"
)

var hosts = []string{shopHost, staticHost, imageHost, libraryHost, adHost}

// padding gives each body 4 kB. With larger bodies, the CPU would limit the rows.
var padding = strings.Repeat(" ", 4000)

var accountPage = "<!doctype html><title>Account</title><p>Your orders</p>" + padding

// fileType is a kind of file. element is a format string that takes the URL and the handler of the
// load event.
type fileType struct{ contentType, element, body string }

var fileTypes = map[string]fileType{
	".css": {"text/css", `<link rel="stylesheet" href="%s" onload="%s">`, "p { margin: 0 }"},
	".js":  {"text/javascript", `<script src="%s" onload="%s"></script>`, "void 0;"},
	".gif": {
		"image/gif", `<img width="1" height="1" src="%s" onload="%s">`,
		"GIF89a\x01\x00\x01\x00\x80\x00\x00\x00\x00\x00\xff\xff\xff,\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x02D\x01\x00;",
	},
}

// fileGroups are the files of a document, in its order.
var fileGroups = []struct {
	host, extension string
	count           int
	isCommon        bool
}{
	{staticHost, ".css", 4, true},
	{libraryHost, ".css", 2, true},
	{libraryHost, ".js", 4, true},
	{staticHost, ".js", 6, true},
	{shopHost, ".js", 2, false},
	{adHost, ".js", 1, false},
	{staticHost, ".gif", 6, true},
	{imageHost, ".gif", 12, false},
	{adHost, ".gif", 3, false},
}

// serveDocument declares an empty icon, because Chromium would otherwise request one outside the
// tab, where the auditor does not see the request.
func serveDocument(w http.ResponseWriter, name string) {
	document := fmt.Appendf(nil, `<!doctype html><title>Shop</title><link rel="icon" href="data:,"><script>%s = 0</script>`, arrivedFiles)
	for _, group := range fileGroups {
		directory := url.PathEscape(name)
		if group.isCommon {
			directory = common
		}
		for i := range group.count {
			address := fmt.Sprintf("https://%s%s%s/%d%s", group.host, filePath, directory, i, group.extension)
			document = fmt.Appendf(document, fileTypes[group.extension].element, address, arrivedFiles+"++")
		}
	}
	send(w, "text/html", string(document))
}

func serveFile(w http.ResponseWriter, name string) {
	if strings.HasPrefix(name, filePath+common) {
		w.Header().Set("Cache-Control", "max-age=3600")
	}
	file := fileTypes[path.Ext(name)]
	send(w, file.contentType, file.body+padding)
}

// send sets Content-Length, so that a client notices a truncated body.
func send(w http.ResponseWriter, contentType, body string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = io.WriteString(w, body) // The client may have left.
}
