package site

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"sync"
)

// maxSearchSteps bounds the work of one search, which is at worst the size of the compiled pattern
// times that of the content. A short pattern with counted repetitions can have thousands of
// instructions, and one user's Site must not take a shared gateway's CPU for minutes. The bound lets
// an ordinary pattern of 64 instructions search 4 MiB.
const maxSearchSteps = 256 << 20

// pattern is a compiled regular expression. The zero value can search nothing.
type pattern struct {
	// alternatives are searched one by one. Package regexp then finds each by its literal beginning,
	// which is a hundred times faster than a search for all of them together.
	alternatives []*regexp.Regexp
	// reach is the most bytes that are searched.
	reach int
}

// compilePattern returns the zero value for an invalid expression, which no API server admits.
func compilePattern(expression string) (p pattern) {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return pattern{}
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return pattern{}
	}

	alternatives := []*syntax.Regexp{parsed}
	if parsed.Op == syntax.OpAlternate {
		alternatives = parsed.Sub
	}
	for _, alternative := range alternatives {
		compiled, err := regexp.Compile(alternative.String())
		if err != nil {
			return pattern{}
		}
		p.alternatives = append(p.alternatives, compiled)
	}
	p.reach = maxSearchSteps / len(program.Inst)
	return p
}

// isMissingFrom reports whether p matches nowhere in content. It is false for a content that is too
// large to search.
func (p pattern) isMissingFrom(content []byte) bool {
	matches := func(alternative *regexp.Regexp) bool { return alternative.Match(content) }
	return p.reach > 0 && len(content) <= p.reach && !slices.ContainsFunc(p.alternatives, matches)
}

// patterns compiles the patterns of one Site when they are first needed. It is safe for concurrent
// use. A nil *patterns compiles a pattern each time.
type patterns struct{ byExpression sync.Map }

func (p *patterns) get(expression string) pattern {
	if p == nil {
		return compilePattern(expression)
	}

	kept, _ := p.byExpression.Load(expression)
	compiled, isKept := kept.(pattern)
	if !isKept {
		compiled = compilePattern(expression)
		p.byExpression.Store(expression, compiled)
	}
	return compiled
}
