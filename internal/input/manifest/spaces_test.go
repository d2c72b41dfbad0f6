package manifest

import (
	"strings"
	"testing"
)

func TestParse_NamesACharacterThatLooksLikeASpace(t *testing.T) {
	const head = "apiVersion: crawl.example.com/v1alpha1\nkind: Site\nmetadata: {name: s}\nspec:\n"
	for _, c := range []struct{ file, want string }{
		{head + "\thosts: [a.example]\n", "line 5 has a tab"},
		{head + "  maxTries: 1\n---\n" + head + "  hosts:\n  \t- a.example\n", "line 12 has a tab"},
		{head + "\u00a0\u00a0hosts: [a.example]\n", "the key contains a no-break space (U+00A0)"},
		{head + "  hosts:\u00a0[a.example]\n", "line 5 has a no-break space (U+00A0)"},
		{head + "  hosts:\n  -\u00a0a.example\n", "line 6 has a no-break space"},
		{head + "  maxTries: 2\u00a0\n", "line 5 has a no-break space"},
		{strings.Replace(head, "Site", "Site\u00a0", 1), "line 2 has a no-break space"},
		{head + "  hosts: [a.example\u00a0]\n", "line 5: Site s: spec.hosts[0]: the value contains a no-break space"},
		{head + "  hosts: [\"a.example\t\"]\n", "spec.hosts[0]: the value contains a tab"},
		{
			head + "  rateLimit: {total: \u200b5/s}\n",
			"spec.rateLimit.total: the value contains the invisible character U+200B",
		},
		{"```yaml\n" + head + "```\n", "line 1 is a fence of Markdown"},
		// A page's text, an annotation and a comment can have them, and they are not blamed for
		// another mistake.
		{head + "  expect: [{text: 5\u00a0€}] # a\u00a0price\n", ""},
		{strings.Replace(head, "name: s", "name: s, annotations: {a: b\u00a0c}", 1) + "  maxTries:\t2\n", ""},
		{head + "  expect: [{text: '5\u00a0€'}] # a\u00a0price\n  maxTries: many\n", "without quotes$"},
	} {
		_, err := Parse([]byte(c.file))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error()+"$", c.want) {
			t.Errorf("%q gives %v, want %q", c.file, err, c.want)
		}
	}
}
