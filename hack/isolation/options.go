package isolation

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Options are the settings that every Program has, in addition to its own flags.
type Options struct {
	// Dir is the sandbox's directory, and Logs is the directory of the components' logs.
	Dir, Logs string
	Command   []string
	check     bool
}

// parse adds the common flags to those of a program, and reads the arguments.
func parse(flags *flag.FlagSet, args []string) (o Options, err error) {
	usage := flags.Name() + " [flags] -- COMMAND ARGS…"
	flags.Usage = func() {
		fmt.Fprintln(flags.Output(), "usage:", usage)
		flags.PrintDefaults()
	}

	flags.Func("logs", "`folder` where the logs stay; without it they go, and the end of each is shown after a failure", func(dir string) (err error) {
		o.Logs, err = filepath.Abs(dir)
		return err
	})
	flags.BoolVar(&o.check, "check", false, "only say what this host lacks")

	if err := flags.Parse(args); err != nil || o.check {
		return o, err
	}

	if o.Command = flags.Args(); len(o.Command) == 0 {
		return o, errors.New("no command to run: " + usage)
	}
	_, err = exec.LookPath(o.Command[0])
	return o, err
}

// File returns a function for flag.Func that passes the absolute path of an existing file to use.
func File(use func(path string)) func(string) error {
	return func(name string) error {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			return errors.New("not a file")
		}
		path, err := filepath.Abs(name)
		use(path)
		return err
	}
}
