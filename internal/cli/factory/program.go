package factory

import (
	"os"
	"path"
	"strings"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// Program says how and where epx was started.
type Program struct {
	// Name is what the user types to run epx, and Args are the words after it.
	Name string
	Args []string
	// Plugin says that kubectl runs epx, so the user means kubectl's cluster.
	Plugin bool
	// ClientOnly says that epx up does not run on this system.
	ClientOnly bool
}

// NewProgram describes a process on the system goos. args begin with the name of the process.
func NewProgram(goos string, args []string) Program {
	p := Program{Name: args[0], Args: args[1:], ClientOnly: goos != "linux"}
	if goos == "windows" {
		// PowerShell passes the full path whatever the user has typed, and would not run that path
		// in quotes.
		p.Name = strings.TrimSuffix(strings.ToLower(path.Base(strings.ReplaceAll(p.Name, `\`, "/"))), ".exe")
	}

	if path.Base(p.Name) == "kubectl-epx" {
		p.Name = "kubectl-epx"
		p.Plugin = true
	}
	return p
}

// ErrClientOnly is the error of everything that needs the data directory of epx up, on a system
// other than Linux.
var ErrClientOnly = exit.Usagef(`epx up runs only on Linux. A list of proxies needs only epx run --proxies or, on macOS, epx serve.
For pools, start the all-in-one image:
  docker run -d --name epx -v epx:/data -p 127.0.0.1:3180:3180 -p 127.0.0.1:8090:8090 -p 127.0.0.1:8091:8091 egress-proxies:local
Run commands inside it, and stop it, with:
  docker exec -i epx epx status
  docker exec epx epx logs
  docker stop epx
To crawl from here, set EGRESS_API and DISCOVERY_TOKEN as docker exec epx epx env prints them.
docs/getting-started/quickstart.md says how to build the image.`)

// Self returns how the user runs this program with the same data directory.
func (in *Installation) Self() string {
	if in.flags.dataDir == "" || in.flags.dataDir == os.Getenv("EPX_DATA_DIR") {
		return output.ShellQuote(in.program.Name)
	}
	return output.ShellQuote(in.program.Name) + " --data-dir " + output.ShellQuote(in.flags.dataDir)
}

// DeleteCommandLine returns the command that deletes o, with the flags by which this run has found it.
func (in *Installation) DeleteCommandLine(kind string, o kube.Object) string {
	var line strings.Builder
	line.WriteString(in.Self() + " delete " + kind + " " + o.GetName())
	for _, flag := range [][2]string{
		{"kubeconfig", in.flags.kubeconfig},
		{"context", in.flags.context},
		{"namespace", in.flags.namespace},
	} {
		if flag[1] != "" {
			line.WriteString(" --" + flag[0] + " " + output.ShellQuote(flag[1]))
		}
	}
	return line.String()
}
