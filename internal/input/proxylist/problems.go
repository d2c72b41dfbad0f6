package proxylist

import (
	"fmt"
	"strconv"
	"strings"
)

// These bound the text about a list that is invalid in very many places.
const maxCauses, maxRanges = 50, 500

// Position is where an entry stands in a list.
type Position struct {
	// Page counts from 1. Number is as in Entry.
	Page, Number int
	// jsonLine is the line of an entry of JSON, and otherwise 0.
	jsonLine int
}

func (p Position) String() string {
	text := fmt.Sprintf("line %d", p.Number)
	if p.jsonLine > 0 {
		text = fmt.Sprintf("line %d, entry %d", p.jsonLine, p.Number)
	}
	if p.Page > 1 {
		return fmt.Sprintf("page %d: %s", p.Page, text)
	}
	return text
}

// Problem is an invalid entry. Its cause quotes nothing of the list.
type Problem struct {
	Position
	Cause string
	kind  problemKind
}

// Problems are in the order of the list.
type Problems []Problem

// String has a line for each cause on each page, which names all entries with that cause.
func (all Problems) String() string {
	type group struct {
		page  int
		cause string
	}

	var firsts Problems
	numbers := map[group][]int{}
	for _, p := range all {
		g := group{p.Page, p.Cause}
		if numbers[g] == nil {
			firsts = append(firsts, p)
		}
		numbers[g] = append(numbers[g], p.Number)
	}

	var lines []string
	for _, p := range firsts[:min(len(firsts), maxCauses)] {
		others := numbers[group{p.Page, p.Cause}][1:]
		lines = append(lines, fmt.Sprintf("%s: %s%s", p.Position, p.Cause, p.alsoAt(others)))
	}

	if len(firsts) > maxCauses {
		lines = append(lines, fmt.Sprintf("and more, %d invalid entries in all", len(all)))
	}
	return strings.Join(lines, "\n")
}

// alsoAt names the further entries that have the cause of p.
func (p Problem) alsoAt(numbers []int) string {
	one, many := "line", "lines"
	if p.jsonLine > 0 {
		one, many = "entry", "entries"
	}

	switch len(numbers) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf(" (also %s %d)", one, numbers[0])
	}
	return fmt.Sprintf(" (also %s %s)", many, ranges(numbers))
}

// ranges writes ascending numbers in the form "3, 7-9".
func ranges(numbers []int) string {
	var parts []string
	for len(numbers) > 0 && len(parts) < maxRanges {
		run := 1
		for run < len(numbers) && numbers[run] == numbers[0]+run {
			run++
		}

		part := strconv.Itoa(numbers[0])
		if run > 1 {
			part += "-" + strconv.Itoa(numbers[run-1])
		}
		parts = append(parts, part)
		numbers = numbers[run:]
	}

	if len(numbers) > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", len(numbers)))
	}
	return strings.Join(parts, ", ")
}
