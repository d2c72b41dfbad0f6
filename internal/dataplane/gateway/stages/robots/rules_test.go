package robots

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestRules_AllowAndDelayAsTheFileSays(t *testing.T) {
	const everybody = "User-agent: *\n"
	for name, c := range map[string]struct {
		file string
		// allowed and disallowed list paths.
		allowed, disallowed string
		delay               time.Duration
	}{
		"the longest rule wins": {
			file:    everybody + "Disallow: /a\nAllow: /a/b\nDisallow: /a/b/c",
			allowed: "/ /a/b /A", disallowed: "/a /ab /a/b/c",
		},
		"allow wins a tie": {file: everybody + "Disallow: /a\nAllow: /a", allowed: "/a"},
		"wildcards and the end": {
			file:    everybody + "Disallow: /*.pdf$\nDisallow: /*?*id=",
			allowed: "/a.pdf?x /id=1", disallowed: "/a.pdf /a.pdf.pdf /a?b&id=1",
		},
		"the file itself": {
			file: everybody + "Disallow: /", allowed: "/robots.txt", disallowed: "/ /robots.txt.bak",
		},
		"an empty rule":       {file: everybody + "Disallow:", allowed: "/"},
		"rules before a name": {file: "Disallow: /\n" + everybody, allowed: "/"},
		"a group of its own": {
			file:    everybody + "Disallow: /\n\nuser-agent: MYBOT/2.1\ndisallow: /a",
			allowed: "/", disallowed: "/a",
		},
		"an empty group of its own": {file: everybody + "Disallow: /\nUser-agent: mybot", allowed: "/"},
		"a longer name":             {file: "User-agent: mybot-news\nDisallow: /", allowed: "/"},
		"groups are merged": {
			file:    "User-agent: mybot\nDisallow: /a\nUser-agent: x\nDisallow: /b\nUser-agent: x\nUser-agent: mybot\nDisallow: /c",
			allowed: "/b", disallowed: "/a /c",
		},
		"comments, marks and returns": {
			file: "\ufeffUser-agent : * # all\rSitemap: /s\r\n\tDisallow:/a#b", allowed: "/b", disallowed: "/a",
		},
		"spellings of a path": {
			file:    everybody + "Disallow: /caf%c3%a9\nDisallow: /~joe\nDisallow: /ü\nDisallow: /a%2Fb",
			allowed: "/a/b", disallowed: "/café /caf%C3%A9 /%7ejoe /%C3%BC /a%2fb",
		},
		"special characters as text": {
			file: everybody + "Disallow: /a%2A\nDisallow: /b$c", allowed: "/ax /b",
			disallowed: "/a* /b$c /b%24c",
		},
		"dot segments": {
			file: everybody + "Disallow: /a/\nAllow: /a/open/", allowed: "/a/../b /b?/../a/",
			disallowed: "/b/../a/ /a/open/.. /./a/x /b/%2e%2E/a/",
		},
		"a delay": {
			file: everybody + "Crawl-delay: 2.5", allowed: "/", delay: 2500 * time.Millisecond,
		},
		"the delay of another": {
			file: "User-agent: x\nCrawl-delay: 9\nUser-agent: mybot\nDisallow: /a\n" +
				everybody + "Crawl-delay: 5",
			disallowed: "/a",
		},
		"a delay ends no group": {
			file:       "User-agent: mybot\nCrawl-delay: 1\nUser-agent: x\nCrawl-delay: 9\nDisallow: /",
			disallowed: "/", delay: time.Second,
		},
		"an absurd delay":  {file: everybody + "Crawl-delay: 1e999", delay: maxDelay},
		"an invalid delay": {file: everybody + "Crawl-delay: -1\nCrawl-delay: NaN\nCrawl-delay: soon"},
	} {
		r := parse(c.file, "mybot")
		for want, paths := range map[bool]string{true: c.allowed, false: c.disallowed} {
			for path := range strings.FieldsSeq(paths) {
				if r.allows(path) != want {
					t.Errorf("%s: %s is allowed: %v", name, path, !want)
				}
			}
		}

		if r.delay != c.delay {
			t.Errorf("%s: the delay is %v", name, r.delay)
		}
	}
}

func TestRules_TooManyWildcardsForAURLDisallowIt(t *testing.T) {
	file := bytes.NewBufferString("User-agent: *\n")
	for n := 0; file.Len() < maxFile; n++ {
		fmt.Fprintf(file, "Disallow: /*a*a*a*a*b%d\n", n)
	}
	r := parse(textOf(file.Bytes()), "mybot")
	if !r.allows("/aaaa") || r.allows("/"+strings.Repeat("a", 60_000)) {
		t.Error("only the URL that needs too much work must be disallowed")
	}
}

// ROBOTS_CASES names a file with one expectation of github.com/google/robotstxt-spec-test in each line.
func TestRules_AgreeWithGoogleWhereThatFollowsTheRFC(t *testing.T) {
	data, err := os.ReadFile(os.Getenv("ROBOTS_CASES"))
	if err != nil {
		t.Skip("ROBOTS_CASES names no file")
	}

	differing := 0
	for line := range bytes.Lines(data) {
		var c struct {
			RobotsBase64   []byte
			URL, UserAgent string
			Allowed        bool
		}
		if err := json.Unmarshal(line, &c); err != nil {
			t.Fatal(err)
		}

		path := "/" + strings.SplitN(c.URL+"/", "/", 4)[3]
		if path != "/" {
			path = strings.TrimSuffix(path, "/")
		}

		// Google compares octets, but section 2.2.2 says to escape those outside ASCII, and to
		// unescape unreserved ones.
		spelled := strings.ContainsRune(path, 'ツ') ||
			bytes.Contains(c.RobotsBase64, []byte("%62")) && !strings.Contains(path, "%")
		if spelled {
			differing++
		}
		if r := parse(string(c.RobotsBase64), c.UserAgent); r.allows(path) != (c.Allowed != spelled) {
			t.Errorf("%q: %s is allowed for %s: %v", c.RobotsBase64, path, c.UserAgent, r.allows(path))
		}
	}
	t.Logf("%d of %d cases differ", differing, bytes.Count(data, []byte("\n")))
}

func FuzzRules(f *testing.F) {
	f.Add("/a*b$", "/axb")
	f.Add("/%2a*%", "/*/../%zz")
	f.Fuzz(func(t *testing.T, pattern, path string) {
		parse(pattern, "mybot")
		r := parse("User-agent: *\nDisallow: "+pattern, "mybot")
		if len(r.all) != 1 || r.all[0].allows || path == filePath || len(pattern) > 200 {
			return
		}

		expression := strings.NewReplacer(`\*`, ".*", `\$`, "$").Replace(regexp.QuoteMeta(r.all[0].pattern))
		if matches := regexp.MustCompile("^" +
			expression).MatchString(withoutDots(normalize(path))); matches == r.allows(path) {
			t.Errorf("%q matches %q: %v", pattern, path, matches)
		}
	})
}

func TestCache_IsBoundedAndKeepsTheFilesOfAQuietPrincipal(t *testing.T) {
	c := NewCache(nil)
	keyFor := func(principal, host string) key {
		return key{hostKey: hostKey{"ns", host}, authority: host, principal: principal}
	}
	c.put(keyFor("quiet", "quiet.test"), &file{delay: time.Second})
	for n := range 100_000 {
		c.put(keyFor("busy", fmt.Sprint("host", n)), &file{delay: time.Second})
	}

	if c.size > maxCached || len(c.entries) > maxCached/entrySize ||
		len(c.delaying) != len(c.entries) || c.CrawlDelay("ns", "quiet.test") != time.Second {
		t.Errorf("%d bytes, %d files and %d delays; the quiet one is %v",
			c.size, len(c.entries), len(c.delaying), c.CrawlDelay("ns", "quiet.test"))
	}
}
