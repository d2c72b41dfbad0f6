package site

import (
	"errors"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// expectFlags collects the flags that describe good pages, whose order matters.
type expectFlags struct {
	texts []v1alpha1.ExpectedText
	paths []expectPath
}

type expectPath struct {
	prefix v1alpha1.PathPrefix
	// after counts the texts and patterns that come before the flag.
	after int
}

func (f *expectFlags) register(flags *pflag.FlagSet) {
	flags.Func("expect", "`TEXT` that every good page has; a page without it is retried and marked; can be repeated",
		f.addText)
	flags.Func("expect-pattern", "like --expect, with a `PATTERN` in RE2 syntax, such as 'In stock|Sold out'",
		f.addPattern)
	flags.Func("expect-path",
		"path `PREFIX` of the pages to which all texts and patterns apply; if repeated, each is for those before it (default: every HTML page)",
		f.addPath)
}

func (f *expectFlags) addText(text string) error {
	if text == "" {
		return errors.New("it needs a text that every good page has")
	}
	f.texts = append(f.texts, v1alpha1.ExpectedText{Text: text})
	return nil
}

func (f *expectFlags) addPattern(pattern string) error {
	if pattern == "" {
		return errors.New("it needs a pattern that every good page matches")
	}
	f.texts = append(f.texts, v1alpha1.ExpectedText{Pattern: pattern})
	_, err := regexp.Compile(pattern)
	return err
}

func (f *expectFlags) addPath(prefix string) error {
	if len(splitPaths(prefix)) > 1 {
		return errors.New("it takes one path; repeat the text and the flag for another")
	}
	if !strings.HasPrefix(prefix, "/") {
		return errors.New("it must begin with /")
	}
	f.paths = append(f.paths, expectPath{prefix: v1alpha1.PathPrefix(prefix), after: len(f.texts)})
	return nil
}

// entries gives each text its path. A single path applies to all texts, wherever it stands.
func (f *expectFlags) entries() ([]v1alpha1.ExpectedText, error) {
	if len(f.paths) == 1 {
		f.paths[0].after = len(f.texts)
	}

	first := 0
	for _, path := range f.paths {
		if path.after == first {
			return nil, exit.Usagef("--expect-path needs --expect or --expect-pattern before it")
		}
		for ; first < path.after; first++ {
			f.texts[first].PathPrefix = path.prefix
		}
	}

	if len(f.paths) > 0 && first < len(f.texts) {
		return nil, exit.Usagef("with several paths, each --expect and --expect-pattern needs an --expect-path after it")
	}
	return f.texts, nil
}
