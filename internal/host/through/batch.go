package through

import (
	"errors"
	"path"
	"regexp"
	"strings"
)

// IsBatchFile reports whether Windows runs file with cmd.exe, as it does npm, npx and yarn.
func IsBatchFile(file string) bool {
	extension := strings.ToLower(path.Ext(file))
	return extension == ".cmd" || extension == ".bat"
}

var (
	plainArgument = regexp.MustCompile(`^[A-Za-z0-9/\\:._@+-]+$`)
	// beforeQuote matches the backslashes that a program would take as escaping a quote, with that
	// quote or the end.
	beforeQuote = regexp.MustCompile(`(\\*)("|$)`)
)

// BatchCommandLine returns the command line with which cmd.exe passes args to a batch file
// unchanged. os/exec quotes only for ordinary programs, so cmd.exe would run what follows the & of
// a URL as another command.
func BatchCommandLine(file string, args []string) (string, error) {
	words := []string{quoteForBatch(file)}
	for _, arg := range args {
		if strings.ContainsAny(arg, "\r\n") {
			return "", errors.New("an argument of a batch file cannot contain a line break")
		}
		if !plainArgument.MatchString(arg) {
			arg = quoteForBatch(arg)
		}
		words = append(words, arg)
	}
	return `cmd.exe /e:on /v:off /d /s /c "` + strings.Join(words, " ") + `"`, nil
}

func quoteForBatch(text string) string {
	text = beforeQuote.ReplaceAllString(text, "$1$1$2$2")
	// A command line has no escape for %. An empty substring of the variable cd after it keeps it
	// from starting a variable's name.
	return `"` + strings.ReplaceAll(text, "%", "%%cd:~,%") + `"`
}
