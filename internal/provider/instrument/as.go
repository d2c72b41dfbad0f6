package instrument

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// wrapper is implemented by every decorator.
type wrapper interface {
	Unwrap() provider.Provider
}

// As returns the outermost implementation of T among p and the providers that p wraps. ok is false
// if there is none, or if p is nil.
func As[T any](p provider.Provider) (t T, ok bool) {
	for p != nil {
		if t, ok = p.(T); ok {
			return t, true
		}
		w, wraps := p.(wrapper)
		if !wraps {
			break
		}
		p = w.Unwrap()
	}
	return t, false
}
