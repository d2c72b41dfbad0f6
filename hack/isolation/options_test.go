package isolation

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
)

func TestParse_MakesPathsAbsoluteAndRejectsWhatIsMissing(t *testing.T) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"-image doc.go -logs logs -- sh -c true": here + "/doc.go " + here + "/logs [sh -c true] false <nil>",
		"-check":                                 "[] true <nil>",
		"":                                       "no command",
		"-- no-such-command":                     "executable file not found",
		"-image no-such-file -- true":            "not a file",
		"-image . -- true":                       "not a file",
		"-no-such-flag -- true":                  "not defined",
		"-h":                                     flag.ErrHelp.Error(),
	} {
		flags, image := flag.NewFlagSet("test", flag.ContinueOnError), ""
		flags.SetOutput(io.Discard)
		flags.Func("image", "", File(func(path string) { image = path }))

		o, err := parse(flags, strings.Fields(args))
		if got := fmt.Sprintln(image, o.Logs, o.Command, o.check, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", args, got, want)
		}
	}
}
