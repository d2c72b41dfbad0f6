package local

// OnStep sets a hook that runs between the side effects of a provider call. Call it before the
// provider is used.
func (p *Provider) OnStep(f func(step string)) { p.onStep = f }

// ClassOf exposes the mapping from errors to error classes to the tests.
var ClassOf = classOf
