package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// inParallel makes curl send its requests as streams of one connection.
var inParallel = []string{"--http2", "--parallel", "--parallel-max", "16"}

func without(traits []trait, names ...string) []trait {
	return slices.DeleteFunc(slices.Clone(traits), func(t trait) bool { return slices.Contains(names, t.name) })
}

func only(traits []trait, names ...string) []trait {
	return slices.DeleteFunc(slices.Clone(traits), func(t trait) bool { return !slices.Contains(names, t.name) })
}

// compareOverHTTP2 has a site that speaks HTTP/2 too, and uses the traits that net/http can serve.
func compareOverHTTP2(t *testing.T, seed uint64) {
	site := &mixSite{options: inParallel, mix: newMix(seed, 32, oddMethods,
		without(oddRequests, "an unescaped target", "an upgrade that the site ignores"),
		only(oddHeads, "an unknown status", "interim responses", "many fields",
			"an event stream", "content that is not what it says"),
		only(oddFramings, "a length", "until close", "204 with a length", "304 with a length"),
	)}
	w := newWeb(t, site.respondOverHTTP2)
	w.addExit("a")

	g := w.startInspector()
	site.compare(t, withoutUnusedLengths(site.fetch(g, "")), withoutUnusedLengths(site.fetch(g, ",mirror")))
	if n := int(w.connections.Load()); n > len(site.mix)/2 {
		t.Errorf("the streams have taken %d connections", n)
	}
}

func (s *mixSite) respondOverHTTP2(w http.ResponseWriter, v visit) {
	i, _ := strconv.Atoi(v.Header.Get("X-Case"))
	x := s.mix[i]
	if x.isControl(v.Header, v.RequestURI) {
		return
	}

	body, err := io.ReadAll(v.Body)
	var head strings.Builder
	v.Header.Write(&head)
	s.note(i, strings.Split(fmt.Sprintln(v.Proto, v.Method, v.Host, v.RequestURI)+head.String(), "\n"), body, err)
	w.Header()["Date"] = nil
	if x.interim != "" {
		w.WriteHeader(http.StatusEarlyHints)
	}

	for _, f := range x.fields {
		name, value, _ := strings.Cut(f, ":")
		w.Header().Add(name, strings.TrimSpace(value))
	}

	status, _ := strconv.Atoi(strings.Fields(x.statusLine)[1])
	w.WriteHeader(status)
	for segment := range slices.Chunk([]byte(x.content), x.segment) {
		http.NewResponseController(w).Flush()
		w.Write(segment)
	}
}

// compareTranslated has a site with only HTTP/1.1, which curl speaks through a tunnel.
func compareTranslated(t *testing.T, seed uint64) {
	// Over HTTP/2, curl accepts no field above 64 KiB. Version 7 also loses trailers at random.
	site := &mixSite{options: inParallel,
		mix: newMix(seed, 32, oddMethods, oddRequests, without(oddHeads, "a large field"),
			without(oddFramings, "trailers"),
		)}
	g := newRawWeb(t, site.respond).startInspector()
	site.compare(t, inAnyVersion(site.fetch(g, "")), inAnyVersion(site.fetch(g, ",mirror")))
}

var (
	reasonPhrase     = regexp.MustCompile(`^(\d{3}) .*`)
	bodilessStatus   = regexp.MustCompile(`^[23]04 ?$`)
	controlCharacter = regexp.MustCompile(`[\x00-\x1f]`)
)

// inAnyVersion removes what depends on the version of HTTP. Of each request, that leaves the first
// line and the content.
func inAnyVersion(all []observed) []observed {
	for i := range all {
		o := &all[i]
		for n, line := range o.response[:len(o.response)-1] {
			o.response[n] = strings.ToLower(controlCharacter.ReplaceAllString(reasonPhrase.ReplaceAllString(line, "$1"),
				" "))
		}
		if n := len(o.requests); n > 0 {
			o.requests = []string{o.requests[0], o.requests[n-1]}
		}
	}
	return withoutUnusedLengths(all)
}

// withoutUnusedLengths removes Content-Length from responses that cannot have a body, as the
// gateway does over HTTP/2.
func withoutUnusedLengths(all []observed) []observed {
	for i, o := range all {
		if slices.ContainsFunc(o.response, bodilessStatus.MatchString) {
			all[i].response = slices.DeleteFunc(o.response, func(line string) bool {
				return strings.HasPrefix(line, "content-length:")
			})
		}
	}
	return all
}
