package through

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const nodeVersionTimeout = 5 * time.Second

var nodeShebang = regexp.MustCompile(`\A#![^\n]*[/ ]node(js)?\s`)

// NodeNotice returns a warning if a command runs a Node.js that ignores the proxy variables, and
// otherwise "".
func NodeNotice(ctx context.Context, command string) string {
	node := nodeOf(command)
	if node == "" {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, nodeVersionTimeout)
	defer cancel()

	query := exec.CommandContext(ctx, node, "--version") //nolint:gosec // the user's own command
	query.WaitDelay = time.Second
	version, err := query.Output()
	if err != nil {
		return ""
	}

	var major, minor int
	if _, err := fmt.Sscanf(string(version), "v%d.%d.", &major, &minor); err != nil {
		return ""
	}

	const format = "%sNode.js %d.%d ignores the proxy variables, and connects directly unless the program sets a proxy; use 22.21, or 24.5 or later"
	switch {
	case major > 24, major == 24 && minor >= 5, major == 22 && minor >= 21:
		return ""
	case major == 24:
		return fmt.Sprintf(format, "the http module of ", major, minor)
	}
	return fmt.Sprintf(format, "", major, minor)
}

// nodeOf returns the Node.js that a command is or that runs it, or "" if it does not seem to be one.
func nodeOf(command string) string {
	path, err := exec.LookPath(command)
	if err != nil {
		return ""
	}

	name := strings.ToLower(filepath.Base(path))
	switch strings.TrimSuffix(strings.TrimSuffix(name, ".exe"), ".cmd") {
	case "node", "nodejs":
		return path
	case "npm", "npx", "pnpm", "yarn":
		return "node"
	}

	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close() //nolint:errcheck // only read

	start, _ := io.ReadAll(io.LimitReader(f, 256))
	if nodeShebang.Match(start) {
		return "node"
	}
	return ""
}
