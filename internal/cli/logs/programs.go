package logs

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// GatewayBinary is the gateway's name in the files and messages of epx up.
const GatewayBinary = "egress-gateway"

// LinePrinter returns an Options.Line that prints to w. With named, each line begins with its source.
func LinePrinter(w io.Writer, named bool) func(source, text string) error {
	return func(source, text string) error {
		if named {
			text = "[" + source + "] " + text
		}
		_, err := fmt.Fprintln(w, output.Printable(text, "\t"))
		return err
	}
}

// FilesIn returns the logs of programs in the directory dir. They need not exist.
func FilesIn(dir string, programs ...string) (files []File) {
	for _, program := range programs {
		name := program
		if program == "gateway" {
			name = GatewayBinary
		}
		files = append(files, File{Program: program, Path: filepath.Join(dir, name+".log")})
	}
	return files
}
