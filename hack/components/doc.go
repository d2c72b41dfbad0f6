// Package components runs the parts of a temporary test environment: processes that can be stopped
// and restarted, their startup steps, and the user's command.
package components
