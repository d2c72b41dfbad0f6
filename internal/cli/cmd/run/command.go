package run

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// checkCommand rejects arguments that do not begin with a command, but with an input that belongs
// after a flag. Its errors quote nothing, because a proxy or a list's URL can hold a password.
func checkCommand(args []string) error {
	if len(args) == 0 {
		return errors.New("the command to run is missing; put it last, as in -- scrapy crawl shop")
	}
	first := args[0]
	if child.Find(first) == nil {
		return nil
	}

	_, notProxy := proxylist.ParseProxy(first)
	_, notFound := os.Stat(first)
	extension := strings.ToLower(filepath.Ext(first))
	// Any other file may be a script that lacks the permission to run.
	mayBeList := slices.Contains([]string{".txt", ".csv", ".json"}, extension) ||
		notFound == nil && slices.Contains(args, "--")

	switch {
	case notProxy == nil:
		return errors.New("a proxy belongs after --proxy, as in epx run --proxy URL -- scrapy crawl shop")
	case strings.Contains(first, "://"):
		return errors.New("the URL of a list belongs after --proxies, and that of a page after a command, as in -- curl URL")
	case extension == ".yaml", extension == ".yml":
		return errors.New("a file with objects belongs after -f, as in epx run -f FILE -- scrapy crawl shop")
	case mayBeList:
		return errors.New("a list of proxies belongs after --proxies, as in epx run --proxies list.txt -- scrapy crawl shop")
	}
	return nil
}

var booleanValues = []string{"true", "false", "yes", "no", "on", "off", "1", "0"}

// checkBooleanFlag rejects a command that was meant as the value of the boolean flag before it.
// Otherwise --inspect true -- COMMAND would run the program true, and succeed. typed is the whole
// command line, which ends with command.
func checkBooleanFlag(flags *pflag.FlagSet, typed, command []string) error {
	before := len(typed) - len(command) - 1
	if len(command) < 2 || before < 0 {
		return nil
	}
	flag := lookupTyped(flags, typed[before])
	if flag == nil || !flag.Changed || flag.NoOptDefVal != "true" {
		return nil
	}

	// Any other program may have a -- among its own arguments.
	isBoolean := slices.Contains(booleanValues, strings.ToLower(command[0]))
	isOtherValue := strings.HasPrefix(command[1], "-") && slices.Contains(command, "--") &&
		child.Find(command[0]) != nil
	if !isBoolean && !isOtherValue {
		return nil
	}
	return fmt.Errorf("--%s takes no separate value; give it alone, or as --%[1]s=true or --%[1]s=false", flag.Name)
}

// lookupTyped returns the flag that argument names without a value, or nil.
func lookupTyped(flags *pflag.FlagSet, argument string) *pflag.Flag {
	if name, isLong := strings.CutPrefix(argument, "--"); isLong {
		return flags.Lookup(name)
	}
	if shorthand, isShort := strings.CutPrefix(argument, "-"); isShort && len(shorthand) == 1 {
		return flags.ShorthandLookup(shorthand)
	}
	return nil
}
