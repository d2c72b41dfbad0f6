package run

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// checkCommand rejects arguments that do not begin with a command, but with an input that belongs
// after a flag. Its errors quote nothing, because a proxy or a list's URL can hold a password.
func checkCommand(_ *cobra.Command, args []string) error {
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
