package console

import "strconv"

const rowsPerPage = 50

// paged is one page of a list.
type paged[T any] struct {
	Rows []T
	// First and Last count from 1.
	First, Last, Total int
	// Previous and Next are links, or empty.
	Previous, Next string
}

// pageOf returns the page of all that the query parameter asks for, or the nearest one that exists.
func pageOf[T any](v *view, parameter string, all []T, size int) paged[T] {
	pages := max(1, (len(all)+size-1)/size)
	n, _ := strconv.Atoi(v.Query.Get(parameter))
	n = min(max(n, 1), pages)
	p := paged[T]{First: (n-1)*size + 1, Last: min(n*size, len(all)), Total: len(all)}
	p.Rows = all[p.First-1 : p.Last]
	if n > 1 {
		p.Previous = v.With(parameter, strconv.Itoa(n-1))
	}
	if n < pages {
		p.Next = v.With(parameter, strconv.Itoa(n+1))
	}
	return p
}
