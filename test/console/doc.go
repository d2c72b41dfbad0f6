// Package console tests the web console in a real Chromium against epx up and epx run, and takes
// its screenshots. Run make test-console or make console-screenshot.
package console
