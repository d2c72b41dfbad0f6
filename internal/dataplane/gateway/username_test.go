package gateway

import (
	"fmt"
	"strings"
	"testing"
)

func FuzzParseUsername(f *testing.F) {
	for _, seed := range []string{
		"a", "a,session=1,ttl=5,strict=true,target=A.example.,wait=0",
		"a,attr.ttl=1,namespace=b,example.com/c=", "a,,=,\r\n=1",
	} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, username string) {
		var p, again parameters
		if failed := p.parse(username); failed != nil {
			if strings.ContainsFunc(failed.Text, func(c rune) bool { return c < ' ' || c > '~' || c == '<' }) {
				t.Fatalf("the response repeats the input: %q", failed.Text)
			}
			return
		}

		// The selector is the key of a cache, so it must say everything about the filter.
		if again.parse(strings.TrimSuffix("a,"+p.Selector, ",")) != nil ||
			fmt.Sprint(again.Filter) != fmt.Sprint(p.Filter) {
			t.Fatalf("%q has the filter %v, but its selector %q has %v", username, p.Filter, p.Selector, again.Filter)
		}
	})
}
