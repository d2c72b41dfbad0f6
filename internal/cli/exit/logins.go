package exit

import (
	"context"
	"path"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

type argumentsKey struct{}

// WithArguments makes Explain hide each login that is in the command's arguments. A proxy in the
// wrong place would otherwise be quoted as an unknown command, a file or an invalid value.
func WithArguments(ctx context.Context, typed []string) context.Context {
	return context.WithValue(ctx, argumentsKey{}, typed)
}

func hideLogins(ctx context.Context, message string) string {
	const hidden = "(hidden)"
	typed, _ := ctx.Value(argumentsKey{}).([]string)
	for _, argument := range typed {
		for _, value := range valuesIn(argument) {
			if !hasLogin(value) {
				continue
			}
			message = strings.NewReplacer(value, hidden, strconv.Quote(value), hidden).Replace(message)

			// A URL that is taken for a path loses its second and its last slash.
			if _, afterScheme, isURL := strings.Cut(value, "://"); isURL {
				message = strings.ReplaceAll(message, path.Clean(afterScheme), hidden)
			}
		}
	}
	return message
}

// valuesIn returns the parts of an argument that a message can quote: the value of --flag=VALUE or
// -fVALUE, or else the argument and its words.
func valuesIn(argument string) []string {
	if !strings.HasPrefix(argument, "-") {
		return append([]string{argument}, strings.Fields(argument)...)
	}

	_, afterEquals, _ := strings.Cut(argument, "=")
	afterShorthand := argument[min(len("-f"), len(argument)):]
	return []string{afterShorthand, afterEquals}
}

func hasLogin(value string) bool {
	_, afterScheme, _ := strings.Cut(value, "://")
	proxy, _ := proxylist.ParseProxy(value) // An invalid proxy has no user name, or is hidden too.
	return proxy.Username != "" || strings.Contains(afterScheme, "@")
}
