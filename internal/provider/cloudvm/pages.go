package cloudvm

import "errors"

// MaxPages is the most pages that are read of one list.
const MaxPages = 100

// ErrEndless reports a list that does not end.
var ErrEndless = errors.New("the API returned too many pages or repeated a page token")

// EachPage calls page with each token of a list, starting with "", until it returns no further token. An empty page does not end
// the list.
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
