package cloudvm

import "errors"

// MaxPages is the maximum number of pages that are read for one list.
const MaxPages = 100

// ErrEndless reports a list that does not end.
var ErrEndless = errors.New("the API returned too many pages or repeated a page token")

// EachPage calls page with each token of a list, starting with "", until it returns no further
// token. An empty page does not end the list.
func EachPage(page func(token string) (next string, err error)) error {
	seen := map[string]bool{}
	for token := ""; len(seen) < MaxPages; {
		next, err := page(token)
		if err != nil || next == "" {
			return err
		}
		if seen[next] {
			break
		}
		seen[next], token = true, next
	}
	return ErrEndless
}

// NumberedPages reads a list with pages numbered from 1 and returns its items, each once. page also
// returns the size of the whole list.
//
// A deletion moves the later items forward, so reading from the first page to the last can miss an
// item that exists throughout. The pages are therefore read from the last to the first. If that
// still yields too few items, the list is read again.
func NumberedPages[T any, K comparable](
	key func(T) K, page func(number int) (items []T, total int, err error),
) ([]T, error) {
	for range 3 {
		first, total, err := page(1)
		if err != nil || len(first) >= total {
			return first, err
		}
		if len(first) == 0 {
			continue
		}
		if total > MaxPages*len(first) {
			return nil, ErrEndless
		}

		var all []T
		seen := map[K]bool{}
		for number := (total + len(first) - 1) / len(first); number >= 1; number-- {
			items, now, err := page(number)
			if err != nil {
				return nil, err
			}

			total = min(total, now)
			for _, item := range items {
				if !seen[key(item)] {
					seen[key(item)], all = true, append(all, item)
				}
			}
		}

		if len(all) >= total {
			return all, nil
		}
	}
	return nil, errors.New("the list kept changing while its pages were read")
}
