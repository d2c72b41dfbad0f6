package cloudvm

import (
	"errors"
	"fmt"
	"testing"
)

func TestEveryPageIsAskedForOnce(t *testing.T) {
	broken := errors.New("broken")
	for _, tc := range []struct {
		reason string
		next   func(n int, token string) (string, error)
		pages  int
		err    error
	}{
		{"one page", func(int, string) (string, error) { return "", nil }, 1, nil},
		{"three pages", func(n int, _ string) (string, error) { return []string{"a", "b", ""}[n], nil }, 3, nil},
		{"as many as there may be", func(n int, _ string) (string, error) {
			if n == MaxPages-1 {
				return "", nil
			}
			return fmt.Sprint(n), nil
		}, MaxPages, nil},
		{"no end", func(n int, _ string) (string, error) { return fmt.Sprint(n), nil }, MaxPages, ErrEndless},
		{
			"its own token again",
			func(_ int, token string) (string, error) { return "a" + token[:0], nil }, 2, ErrEndless,
		},
		{
			"an earlier token again",
			func(n int, _ string) (string, error) { return []string{"a", "b", "a"}[n], nil }, 3, ErrEndless,
		},
		{"an error", func(n int, _ string) (string, error) { return "a", []error{nil, broken}[n] }, 2, broken},
	} {
		n := 0
		err := EachPage(func(token string) (string, error) {
			n++
			return tc.next(n-1, token)
		})
		if n != tc.pages || !errors.Is(err, tc.err) || (err == nil) != (tc.err == nil) {
			t.Errorf("%s: %d pages, %v, want %d, %v", tc.reason, n, err, tc.pages, tc.err)
		}
	}
}
