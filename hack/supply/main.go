// Command supply reports the modules and licences in the shipped programs:
//
//	supply licences [-root DIR] PROGRAM...
//	    prints the licence of each module; exits with 1 if a licence is not allowed
//	supply describe [-root DIR] -o DIR PROGRAM...
//	    writes THIRD-PARTY-NOTICES and sbom.cdx.json
//	supply verify [-root DIR] -sbom FILE PROGRAM...
//	    checks that the bill of materials is complete and matches these programs
//
// PROGRAM is a file that was built from the module in DIR.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
)

const usage = "which one: licences, describe or verify"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	switch err := run(ctx, os.Args[1:], os.Stdout); {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		fmt.Fprintln(os.Stderr, "supply:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	if len(args) == 0 {
		return errors.New(usage)
	}

	f := flag.NewFlagSet("supply "+args[0], flag.ContinueOnError)
	c := command{ctx: ctx, stdout: stdout}
	f.StringVar(&c.root, "root", "../..", "folder of the module that the programs are of")

	var do func() error
	switch args[0] {
	case "licences":
		do = c.licences
	case "describe":
		f.StringVar(&c.also, "also", "", "further licences to accept, as SPDX identifiers separated by blanks")
		f.StringVar(&c.out, "o", "", "folder to write into")
		f.StringVar(&c.subject.Version, "version", "", "version of the programs")
		f.StringVar(&c.subject.Date, "date", "", "date of the commit, RFC 3339")
		f.Func("file", "`path=file`: what else ships with them, under that path; may be given more than once", c.addFile)
		do = c.describe
	case "verify":
		f.StringVar(&c.bill, "sbom", "", "bill of materials, CycloneDX in JSON")
		do = c.verify
	default:
		return fmt.Errorf("no command %q; %s", args[0], usage)
	}

	if err := f.Parse(args[1:]); err != nil {
		return err
	}
	c.args = f.Args()
	return do()
}
