//go:build linux

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	accessLog   = "access.log"
	backendLog  = "backend.log"
	fail2banLog = "fail2ban.log"
)

// readLog returns "" for a log that the site's servers do not write.
func (s *site) readLog(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.Logs, name))
	return string(text)
}

// countRequests reads an access log. It returns how many requests came from exits. Those that got
// no page are also counted by status and by exit.
func countRequests(log string) (requests int, rejected, byExit tally) {
	rejected = tally{}
	byExit = tally{}
	for line := range strings.Lines(log) {
		fields := strings.Fields(line)
		if len(fields) < 3 || !strings.HasPrefix(fields[0], exitNetwork) {
			continue
		}

		requests++
		status := fields[1]
		// nginx logs 499 and HAProxy -1 if the client left before the response.
		if fields[2] != pageMark && status != "499" && status != "-1" {
			rejected[status]++
			byExit[fields[0]]++
		}
	}
	return requests, rejected, byExit
}

// firewalled returns the addresses that a log of fail2ban says were banned.
func firewalled(log string) (addresses []string) {
	for _, match := range regexp.MustCompile(`\] Ban (\S+)`).FindAllStringSubmatch(log, -1) {
		if !slices.Contains(addresses, match[1]) {
			addresses = append(addresses, match[1])
		}
	}
	return addresses
}
