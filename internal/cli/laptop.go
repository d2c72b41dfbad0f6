package cli

import (
	"path"
	"strings"
)

// errClientOnly is the error of everything that needs the data directory of epx up, on a system other than Linux.
var errClientOnly = usagef(`epx up runs only on Linux. A list of proxies needs only epx run --proxies or, on macOS, epx serve.
For pools, start the all-in-one image:
  docker run -d --name epx -v epx:/data -p 127.0.0.1:3180:3180 -p 127.0.0.1:8090:8090 -p 127.0.0.1:8091:8091 egress-proxies:local
Run commands inside it, and stop it, with:
  docker exec -i epx epx status
  docker exec epx epx logs
  docker stop epx
To crawl from here, set EGRESS_API and DISCOVERY_TOKEN as docker exec epx epx env prints them.
docs/getting-started/quickstart.md says how to build the image.`)

// programName returns how the user runs this program, given its first argument, and whether kubectl runs it as a plugin.
func programName(goos, first string) (name string, plugin bool) {
	if goos == "windows" {
		// PowerShell passes the full path whatever the user has typed, and would not run that path in quotes.
		first = strings.TrimSuffix(strings.ToLower(path.Base(strings.ReplaceAll(first, `\`, "/"))), ".exe")
	}
	if path.Base(first) == "kubectl-epx" {
		return "kubectl-epx", true
	}
	return first, false
}
