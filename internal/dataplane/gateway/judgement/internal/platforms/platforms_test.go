package platforms

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

var tooMany, forbidden = site.Sign{Outcome: site.Limited, Name: "429"}, site.Sign{Outcome: site.Refused, Name: "403"}

// scene is one principal's crawl through one exit.
type scene struct {
	Table
	hosts map[string]*Host
	now   time.Time
}

func newScene() *scene {
	return &scene{hosts: map[string]*Host{}, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
}

func (s *scene) response(name string) *Response {
	s.now = s.now.Add(time.Second)
	if s.hosts[name] == nil {
		s.hosts[name] = &Host{}
		s.Meet("crawler", s.hosts[name], s.now)
	}
	return &Response{Principal: "crawler", Namespace: "ns", Exit: "a", Host: s.hosts[name], Name: name, Sent: s.now}
}

func (s *scene) serve(name, platform string, fields ...message.Field) {
	r := s.response(name)
	r.Named = platform
	r.Fields = Fields{fields}
	s.Served(r, true, s.now)
}

func (s *scene) reject(name string, sign site.Sign, end time.Duration) *Rejection {
	r := s.response(name)
	r.Sign = sign
	r.RetryAfter = end
	return s.Rejected(r, s.now)
}

// play returns whether the last rejection has counted for the platform. A small letter is a page of
// that shop, a capital its rejection, and a digit a page of a host of no platform.
func (s *scene) play(sign site.Sign, script string) (counts bool) {
	for _, step := range script {
		switch name := strings.ToLower(string(step)); {
		case step <= '9':
			s.serve(name, "")
		case step >= 'a':
			s.serve(name, site.Shopify)
		default:
			counts = s.reject(name, sign, 0) != nil
		}
	}
	return counts
}

func TestRejected_CountsForThePlatformOnlyIfOtherHostsHaveRejectedTheExit(t *testing.T) {
	for _, c := range []struct {
		name, script string
		sign         site.Sign
		want         bool
	}{
		{"one member, however often", "abAAAAAAAAA", tooMany, false},
		{"two members", "abAB", forbidden, true},
		{"two members with a page between", "abAaB", tooMany, false},
		{"four members with pages between", "abcdAaBaCaD", tooMany, true},
		{"a member and one new host", "aAX", tooMany, false},
		{"three new hosts after the platform's pages", "aXYZ", tooMany, true},
		{"three new hosts after another host's page", "a1XYZ", tooMany, false},
		{"three new hosts that forbid", "aXYZ", forbidden, false},
		{"a new host that joins in", "abABX", forbidden, true},
		{"a new host after the platform has served again", "abABa1234567890X", forbidden, false},
		{"two hosts once the platform is known to limit", "abABaAaX", tooMany, true},
	} {
		if got := newScene().play(c.sign, c.script); got != c.want {
			t.Errorf("%s: the last rejection counts: %t", c.name, got)
		}
	}
}

func TestRejected_AHostAndItsWWWAreOne(t *testing.T) {
	s := newScene()
	s.serve("forger.test", site.Shopify)
	s.serve("www.forger.test", site.Shopify)
	s.reject("forger.test", tooMany, 0)
	if s.reject("www.forger.test", tooMany, 0) != nil {
		t.Error("the rejection has counted for the platform")
	}
}

func TestRejected_OneHostCannotLengthenThePause(t *testing.T) {
	s := newScene()
	s.play(tooMany, "ab")
	s.reject("a", tooMany, time.Minute)
	if got := s.reject("b", tooMany, time.Hour); got == nil || got.RetryAfter != time.Minute {
		t.Errorf("got %+v, want the end that the other host has stated", got)
	}
}

func TestHost_WaitsWithThePlatformOnlyWhileThatIsLikelyToHelp(t *testing.T) {
	for script, want := range map[string]string{
		"aX": "guest", "a1X": "none", "aXaXaXa": "none", "aXx": "member",
		"abcdefghAB": "presumed", "abcdefgh": "none", "abcdefghAB1": "none",
	} {
		s := newScene()
		s.play(tooMany, script)
		got := "none"
		switch h := s.response("x").Host; {
		case h.IsGuest():
			got = "guest"
		case h.isPresumed:
			got = "presumed"
		case h.Platform() != nil:
			got = "member"
		}

		if got != want {
			t.Errorf("after %s, the host is %q, want %q", script, got, want)
		}
	}
}

func TestComplete_SuggestsOnlyAFieldThatTellsTheHostsFromOthers(t *testing.T) {
	for want, fields := range map[string][]string{
		"x-platform:acme": {"Server: Acme", "X-Shop-Id: %d", "X-Platform: Acme", "Vary: Accept"},
		"server:acme":     {"Server: Acme", "X-Shop-Id: %d"},
		"x-shop-id":       {"Server: nginx", "X-Shop-Id: %d"},
		"x-engine":        {"X-Engine: '; rm -r ~"},
		"":                {"Server: nginx", "Content-Type: text/html", "X-Powered-By: PHP/8.3", "X-Only-%d: yes"},
	} {
		s := newScene()
		for n := range 10 {
			var own []message.Field
			for _, field := range fields {
				name, value, _ := strings.Cut(strings.ReplaceAll(field, "%d", fmt.Sprint(n)), ": ")
				own = append(own, message.Field{Name: name, Value: value})
			}
			s.serve(fmt.Sprint("served-", n), "", own...)
		}

		for n := range manyHosts {
			s.reject(fmt.Sprint("new-", n), tooMany, 0)
		}
		got := ""
		for _, f := range s.Complete(nil, nil, s.now) {
			got += f.Header
		}

		if got != want {
			t.Errorf("for the fields %q, the suggestion is %q, want %q", fields, got, want)
		}
	}
}

func TestComplete_SuggestsNothingForAnExitThatKeepsGettingPages(t *testing.T) {
	s := newScene()
	for n := range 10 {
		s.serve(fmt.Sprint("served-", n), "", message.Field{Name: "Server", Value: "Acme"})
	}
	for n := range 2 * manyHosts {
		s.reject(fmt.Sprint("dead-", n), tooMany, 0)
		s.serve(fmt.Sprint("served-", n%10), "")
	}

	if found := s.Complete(nil, nil, s.now); len(found) > 0 {
		t.Errorf("got the findings %+v, want none", found)
	}
}

func TestComplete_NamesALimitingPlatformOnceWhetherOrNotItsRateIsKnown(t *testing.T) {
	measured := gatewayapi.Finding{
		Namespace: "ns", Principal: "crawler", Platform: site.Shopify, Conclusion: gatewayapi.Limits, Sign: "429",
	}
	for _, c := range []struct {
		name, script string
		sign         site.Sign
		found        []gatewayapi.Finding
		want         string
	}{
		{"no rate yet", "abAB", tooMany, nil, "Shopify limits 2 hosts such as a, unsure: true"},
		{"a rate", "abAB", tooMany, []gatewayapi.Finding{measured}, "Shopify limits 2 hosts such as a, unsure: false"},
		{"one shop's own limit", "abA", tooMany, nil, ""},
		{"refusals, which may be a ban", "abAB", forbidden, nil, ""},
	} {
		s := newScene()
		s.play(c.sign, c.script)
		got := ""
		for _, f := range s.Complete(c.found, nil, s.now) {
			got += fmt.Sprintf("%s %s %d hosts such as %s, unsure: %t", f.Platform, f.Conclusion, f.Hosts, f.Host, f.Unsure)
		}
		if got != c.want {
			t.Errorf("%s: the findings are %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTable_EverNewHostsAndExitsCostBoundedMemory(t *testing.T) {
	s := newScene()
	for n := range 50_000 {
		r := &Response{
			Principal: "crawler", Exit: fmt.Sprint(n % 2 * n), Host: &Host{},
			Name: fmt.Sprint(n), Sign: tooMany,
		}
		s.Rejected(r, s.now)
		r.Named = []string{"", site.Shopify, ""}[n%3]
		s.Served(r, true, s.now)
	}

	c := s.crawls[crawlKey{principal: "crawler"}]
	if len(c.exits) > maxExits || len(c.exits["0"].rejections) > maxRejections ||
		len(c.suggester.latest) > maxWitnesses {
		t.Errorf("%d exits are watched, and one has %d rejections", len(c.exits), len(c.exits["0"].rejections))
	}

	for range 2 {
		s.Sweep(s.now.Add(memory + time.Second))
	}
	if len(s.crawls)+len(s.runs) > 0 {
		t.Error("the crawl has not been forgotten")
	}
}

func FuzzTelltaleFields(f *testing.F) {
	f.Add("X-Platform", "Acme")
	f.Add("X-\xff'", "$(id)")
	f.Fuzz(func(t *testing.T, name, value string) {
		for _, field := range (Fields{[]message.Field{{Name: name, Value: value}}}).identifying() {
			if !gatewayapi.IsHeaderText(field) {
				t.Errorf("%q is unfit for a command", field)
			}
		}
	})
}
