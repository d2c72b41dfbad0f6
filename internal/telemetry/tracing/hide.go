package tracing

import "context"

type hidingKey struct{}

// Hiding returns a context for work whose errors may quote secrets. hide must return its argument
// without those secrets. Hide calls it, possibly from several goroutines at once.
func Hiding(ctx context.Context, hide func(string) string) context.Context {
	return context.WithValue(ctx, hidingKey{}, hide)
}

// Hide makes a text from another source safe to put in a span, by applying the function that Hiding
// stored in ctx. If ctx has no such function, Hide returns the text unchanged.
func Hide(ctx context.Context, text string) string {
	if hide, ok := ctx.Value(hidingKey{}).(func(string) string); ok {
		return hide(text)
	}
	return text
}
