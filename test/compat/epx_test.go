package compat

import (
	"encoding"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/check"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/compare"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// epx returns the standard output of a command.
func epx(args ...string) string {
	var out strings.Builder
	cli.Run(append([]string{"epx"}, args...), strings.NewReader(""), &out, io.Discard)
	return out.String()
}

// epxCommands lists the commands with their aliases and flags, as the help shows them.
func epxCommands(*testing.T) (out []string) {
	var walk func(command string)
	walk = func(command string) {
		help := epx(append(strings.Fields(command)[1:], "--help")...)
		_, help, _ = strings.Cut(help, "Usage:\n")
		out = append(out, command)

		for section := range strings.SplitSeq(help, "\n\n") {
			switch title, body, _ := strings.Cut(section, ":\n"); title {
			case "Examples", "Global Flags":
			case "Aliases":
				for alias := range strings.SplitSeq(strings.TrimSpace(body), ", ") {
					out = append(out, command+" is also "+alias)
				}
			default: // A group of flags or of commands.
				for _, m := range regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z0-9-]+).*?(?:\(default "?([^ ")]+)"?\))?$`).FindAllStringSubmatch(body, -1) {
					if m[2] == "--help" {
						continue
					}
					out = append(out, command+" "+m[2])
					if m[1] != "" {
						out = append(out, command+" "+m[2]+" is also "+m[1])
					}
					if m[3] != "" {
						out = append(out, command+" "+m[2]+" default="+m[3])
					}
				}
				for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+) `).FindAllStringSubmatch(body, -1) {
					walk(command + " " + m[1])
				}
			}
		}
	}

	walk("epx")
	return out
}

// epxOutput lists the presets, exit codes, JSON fields and variables of epx. The tests of each
// command check when it uses an exit code.
func epxOutput(t *testing.T) (out []string) {
	presets := epx("get", "presets", "-o", "json")
	for _, preset := range decodeJSON[[]struct{ Name string }](t, presets) {
		out = append(out, "epx create vendor --preset "+preset.Name)
	}

	for name, code := range map[string]int{
		"Failed": exit.Failed, "Invalid": exit.Invalid, "Unreachable": exit.Unreachable, "NotFound": exit.NotFound,
		"TooManyLost": exit.TooManyLost, "GaveUp": exit.GaveUp, "BudgetSpent": exit.BudgetSpent, "Interrupted": exit.Interrupted,
	} {
		out = append(out, fmt.Sprintf("exit code %s=%d", name, code))
	}
	return slices.Concat(out, epxReports(t), runVariables(t))
}

// runVariables lists the variables in the reference's table about the environment of a run. That
// table is not generated, so a variable counts only if the source has it too.
func runVariables(t *testing.T) (out []string) {
	code := strings.ToUpper(source(t, "internal/cli") + source(t, "internal/host/through") + source(t, "internal/crawl/proxyenv"))
	for _, section := range matches(t, "docs/reference/epx.md", `(?s)\n## The environment of a run\n(.*?)\n#`) {
		for _, m := range regexp.MustCompile("`(\\w+_\\w*[A-Za-z])`").FindAllStringSubmatch(section[1], -1) {
			if strings.Contains(code, `"`+strings.ToUpper(m[1])) {
				out = append(out, "epx run sets or removes the variable "+m[1])
			}
		}
	}
	return out
}

// epxReports lists the fields and values of the JSON that the docs describe. It reads them from the
// types that the commands print.
func epxReports(t *testing.T) (out []string) {
	for command, printed := range map[string]any{"requests": []api.RecentRequest{}, "run": summary.Document{}, "check": []check.Item{}} {
		out = append(out, encoded("epx "+command+" prints ", reflect.TypeOf(printed))...)
	}

	// The docs name only one field of each of these reports.
	for start, printed := range map[string]any{"epx status prints .proxyFindings": report.Status{}, "epx doctor --compare prints .finding": compare.Report{}} {
		command, _, _ := strings.Cut(start, ".")
		out = append(out, slices.DeleteFunc(encoded(command, reflect.TypeOf(printed)), func(line string) bool { return !strings.HasPrefix(line, start) })...)
	}

	for _, value := range []any{
		compare.Works, compare.BlocksSomeExits, compare.BlocksGroup, compare.BlocksEveryone, compare.ForbidsURL, compare.RateLimited,
		compare.BlocksHandshake, compare.NoResponse, compare.Failed, compare.Unknown, compare.PerAddress, compare.InTotal,
	} {
		out = append(out, fmt.Sprint("epx doctor --compare prints the value ", value))
	}
	for _, value := range []any{
		summary.NotStarted, summary.GaveUp, summary.Interrupted, summary.Failed, summary.TooManyLost, summary.TooFewPages, summary.Succeeded,
		summary.BudgetSpent, losses.Banned, losses.RateLimited, losses.Denied, losses.ServerError, losses.Redirected, losses.Failed,
	} {
		out = append(out, fmt.Sprint("epx run prints the value ", value))
	}

	out = append(out, fmt.Sprint("epx run prints the version ", summary.Version))

	// The constants for the result of a list's entry and of its site are not exported, so they are
	// read from the source.
	for _, m := range matches(t, "internal/cli/cmd/check/*.go", `(?m)^\t\w+ +(?:state|treatment) += "(\w+)"`) {
		out = append(out, "epx check prints the value "+m[1])
	}
	return out
}

// fieldsOf lists the paths and types in decoded JSON.
func fieldsOf(path string, value any) (out []string) {
	switch value := value.(type) {
	case object:
		for name, field := range value {
			out = append(out, fieldsOf(path+"."+name, field)...)
		}
	case []any:
		out = append(out, path+"[]")
		for _, item := range value {
			out = append(out, fieldsOf(path+"[]", item)...)
		}
	default:
		out = append(out, fmt.Sprintf("%s %T", path, value))
	}
	return out
}

// encoded lists the JSON fields of a type, with their kinds.
func encoded(path string, typ reflect.Type) (out []string) {
	if typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return []string{path + " string"}
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return encoded(path, typ.Elem())
	case reflect.Slice, reflect.Array:
		return encoded(path+"[]", typ.Elem())
	case reflect.Map:
		return encoded(path+".*", typ.Elem())
	case reflect.Struct:
		for field := range typ.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "-" || !field.IsExported() && !field.Anonymous {
				continue
			}
			if name != "" {
				name = "." + name
			}
			out = append(out, encoded(path+name, field.Type)...)
		}
		return out
	default:
		return []string{path + " " + typ.Kind().String()}
	}
}
