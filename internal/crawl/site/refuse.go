package site

import (
	"path"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Resource is a kind of request, such as for an image, that a Site can tell the gateway to refuse.
type Resource string

// These are the kinds of request that a Site can refuse. Everything covers all requests, and also
// tunnels.
const (
	Image      Resource = "image"
	Font       Resource = "font"
	Media      Resource = "media"
	Style      Resource = "style"
	Script     Resource = "script"
	Everything Resource = "all"
)

var (
	byDestination = resources(map[Resource]string{
		Image: "image", Font: "font", Media: "audio video track", Style: "style",
		Script: "script worker sharedworker serviceworker audioworklet paintworklet",
	})
	byExtension = resources(map[Resource]string{
		Image:  ".apng .avif .bmp .gif .ico .jpeg .jpg .jxl .png .svg .tif .tiff .webp",
		Font:   ".eot .otf .ttf .woff .woff2",
		Media:  ".aac .avi .flac .m3u8 .m4a .m4s .m4v .mkv .mov .mp3 .mp4 .mpd .oga .ogg .ogv .opus .vtt .wav .webm",
		Style:  ".css",
		Script: ".js .mjs",
	})
)

func resources(names map[Resource]string) map[string]Resource {
	byName := map[string]Resource{}
	for kind, list := range names {
		for name := range strings.FieldsSeq(list) {
			byName[name] = kind
		}
	}
	return byName
}

// ResourceOf returns the kind of resource that req asks for, or "". It uses the file's extension,
// unless a browser has stated the purpose in Sec-Fetch-Dest. A browser states no purpose if a
// script has made the request, as video players do.
func ResourceOf(req *message.Request) Resource {
	if purpose := req.Find("Sec-Fetch-Dest"); purpose != nil && purpose.Value != "empty" {
		return byDestination[purpose.Value]
	}
	file, _, _ := strings.Cut(req.Path, "?")
	return byExtension[strings.ToLower(path.Ext(file))]
}

// Refuses reports whether the Site s tells the gateway to refuse requests for that kind of
// resource. kind is "" for a request of no known kind.
func (s *Spec) Refuses(kind Resource) bool {
	return slices.Contains(s.Refuse, Everything) || slices.Contains(s.Refuse, kind)
}
