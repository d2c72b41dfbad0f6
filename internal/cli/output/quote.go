package output

import (
	"regexp"
	"runtime"
	"strings"
)

const lettersAndDigits = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// ShellQuote makes text one word of a command that the user is to type.
func ShellQuote(text string) string {
	if runtime.GOOS == "windows" {
		return windowsQuote(text)
	}
	if consistsOf(text, lettersAndDigits+"/:@._-") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

func consistsOf(text, characters string) bool {
	return text != "" && strings.Trim(text, characters) == ""
}

// singleQuote matches what ends a string in single quotes in PowerShell, which also counts
// typographic quotes.
var singleQuote = regexp.MustCompile(`['‘’‚‛]`)

// windowsQuote makes text one word of PowerShell. Where it can, it uses a form that cmd.exe reads
// in the same way.
func windowsQuote(text string) string {
	switch {
	case consistsOf(text, lettersAndDigits+`/\:._-`):
		return text
	case !strings.ContainsAny(text, "\"“”„$`") && !strings.HasSuffix(text, `\`):
		return `"` + text + `"`
	}
	return "'" + singleQuote.ReplaceAllString(text, "$0$0") + "'"
}
