package hostlist

import (
	"net/url"
	"strings"
	"testing"
)

func mustNew(t testing.TB, allow, deny string) *List {
	l, err := New(strings.Fields(allow), strings.Fields(deny))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestAList_HoldsAgainstEverySpelling(t *testing.T) {
	for name, c := range map[string]struct {
		list             *List
		allowed, refused string
	}{
		"allow and deny": {
			mustNew(t, "Shop.Example. Bücher.example 192.0.2.1 [2001:DB8:0::1] a_b.example", "ads.shop.example"),
			"shop.example SHOP.example. www.shop.example:8443 shop.example: xn--bcher-kva.example 192.0.2.1:80 [::ffff:192.0.2.1] [2001:db8::1]:443 a_b.example",
			"example myshop.example shop.example.evil ads.shop.example ADS.shop.example.:443 a.ads.shop.example .shop.example shop.example.. " +
				"shop.example@evil.example evil.example@shop.example shop.example:80@evil.example evil.example/.shop.example evil.example#.shop.example " +
				"evil.example\\.shop.example evil.example:80.shop.example evil.example\x00.shop.example [shop.example] %61ds.shop.example ａds.shop.example " +
				"192.0.2.2 1.192.0.2.1 192.0.513 3221225985 0xc0000201 192.0.2.01 2001:db8::1 [2001:db8::1%eth0] [2001:db8::2] :443",
		},
		"only deny": {
			mustNew(t, "", "kiosk.example faß.example"),
			"shop.example example r3---sn-x.example fass.example",
			"kiosk.example Kiosk.Example.:1 kiosk.example.. www.kiosk.example kiosk。example xn--kiosk-.example xn--fa-hia.example faß.example " +
				"192.0.2.1 192.0.2.1. 3221225985 0xC0000201 0300.0.2.1 192.0.513 [2001:db8::1] [::ffff:c000:201] \u212aite.example",
		},
		"a denied address": {
			mustNew(t, "192.0.2.1 192.0.2.2", "::ffff:192.0.2.2"), "192.0.2.1",
			"192.0.2.2 [::ffff:192.0.2.2] shop.example",
		},
	} {
		for want, authorities := range map[bool]string{false: c.allowed, true: c.refused} {
			for authority := range strings.FieldsSeq(authorities) {
				requests := []Request{{Address: authority}, {Authority: authority, Target: "/"}}
				if !strings.Contains(authority, "/") {
					requests = append(requests, Request{Target: "HTTPS://" + authority + "/a"})
				}

				for _, r := range requests {
					if _, refused := c.list.Refuses(r); refused != want {
						t.Errorf("%s: %+q is refused: %v", name, r, refused)
					}
				}
			}
		}
	}
}

func TestATarget_IsAPathOrAnAllowedURL(t *testing.T) {
	l := mustNew(t, "shop.example", "")
	for target, want := range map[string]bool{
		"/": false, "*": false, "/?to=http://evil.example/": false, "http://shop.example": false,
		"@evil.example/": true, "evil.example:80": true, "ftp://shop.example/": true,
		"http:///shop.example": true, "http://shop.example?@evil.example/": true,
	} {
		if _, refused := l.Refuses(Request{Target: target}); refused != want {
			t.Errorf("%s is refused: %v", target, refused)
		}
	}
}

func TestNew_RejectsWhatIsNotOneHost(t *testing.T) {
	for _, entry := range []string{
		"", " ", ".", "*", "*.shop.example", ".shop.example", "https://shop.example",
		"shop.example/a", "shop.example:443", "me@shop.example",
		"a.example,b.example", "a.example b.example", "10.0.0.0/8", "127.1",
		"fe80::1%eth0", "a..example", strings.Repeat("a", 64) + ".example",
	} {
		if _, err := New([]string{"shop.example"}, []string{entry}); err == nil ||
			!strings.HasPrefix(err.Error(), "deny[0]: ") {
			t.Errorf("%q: %v", entry, err)
		}
	}

	if _, err := New(nil, nil); err == nil {
		t.Error("a list without entries was accepted")
	}
	if _, err := New(strings.Fields(strings.Repeat("a.example ", MaxEntries+1)), nil); err == nil {
		t.Error("too many entries were accepted")
	}
}

// net/url stands for the parser of a server.
func FuzzAnAllowedURL_LeadsToAnAllowedHost(f *testing.F) {
	for _, seed := range []string{
		"http://shop.example/", "https://A.shop.example.:1/@b", "http://shop.example:1@a/", "http://[::1]:80/",
	} {
		f.Add(seed)
	}

	l := mustNew(f, "shop.example", "ads.shop.example")
	f.Fuzz(func(t *testing.T, target string) {
		u, err := url.ParseRequestURI(target)
		if _, refused := l.Refuses(Request{Target: target}); refused || err != nil || u.Host == "" {
			return
		}
		host := "." + strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
		if !strings.HasSuffix(host, ".shop.example") || strings.HasSuffix(host, ".ads.shop.example") {
			t.Errorf("%q is allowed, and leads to %s", target, u.Host)
		}
	})
}
