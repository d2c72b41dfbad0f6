package site

import (
	"regexp"
	"regexp/syntax"
	"sync"
)

// maxSearchSteps bounds the work of one search, which is at worst the size of the compiled pattern
// times that of the content. A short pattern with counted repetitions can have thousands of
// instructions, and one user's Site must not take a shared gateway's CPU for minutes. The bound lets
// an ordinary pattern of 64 instructions search 4 MiB.
const maxSearchSteps = 256 << 20

// pattern is a compiled regular expression. The zero value can search nothing.
type pattern struct {
	expression *regexp.Regexp
	// reach is the most bytes that are searched.
	reach int
}

// compilePattern returns the zero value for an invalid expression, which no API server admits.
func compilePattern(expression string) pattern {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return pattern{}
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return pattern{}
	}
	return pattern{expression: regexp.MustCompile(expression), reach: maxSearchSteps / len(program.Inst)}
}

// isMissingFrom reports whether p matches nowhere in content. It is false for a content that is too
// large to search.
func (p pattern) isMissingFrom(content []byte) bool {
	return p.expression != nil && len(content) <= p.reach && !p.expression.Match(content)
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
