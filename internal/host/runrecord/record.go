// Package runrecord lets a user's commands find that user's running epx run.
//
// A run with its own gateway writes a record, which is a file with the address and the token of its
// API, and locks it. The system drops the lock however the process ends, so a record counts only
// while it is locked, and a reused process ID or port cannot pass for a run.
//
// Versions of epx share the directory. They may differ in the content of a record, but must keep
// its name, its lock and the field version.
package runrecord

import (
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"os"
	"strings"
	"time"
)

const (
	// formatVersion changes only if an older epx would misread a record. New fields keep it.
	formatVersion = 1
	// maxRecordBytes leaves room for the longest path of a directory.
	maxRecordBytes = 64 << 10
)

// The reasons for which a running run cannot be used.
var (
	errDamaged      = errors.New("its record is damaged")
	errLaterVersion = errors.New("a later version of epx has started it")
	errElsewhere    = errors.New("it runs on another host or in another container")
)

// Record is what a run says about itself.
type Record struct {
	// API is the URL of the run's API, which must be on loopback.
	API string `json:"api"`
	// Token opens the API. The run's command has the same one, so it learns no secret from the record.
	Token string `json:"token"`
	// Namespace is that of the run's list.
	Namespace string `json:"namespace"`
	// Program is the name of the run's command. The arguments are left out, because they can hold
	// secrets.
	Program string `json:"program"`
	// WorkDir is the run's working directory. It can be empty.
	WorkDir   string    `json:"workDir"`
	StartedAt time.Time `json:"startedAt"`
}

// stored is the content of a record's file.
type stored struct {
	Version int `json:"version"`
	// Network is the writer's networkID.
	Network string `json:"network"`
	Record
}

// networkID names the loopback interface of this process, because hosts and containers can share a
// home directory. It is empty except on Linux.
func networkID() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/net")
	return strings.TrimSpace(string(boot)) + namespace
}

// decode reads a record. Its errors quote nothing, because the record has a token.
func decode(r io.Reader) (Record, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxRecordBytes))
	if err != nil {
		return Record{}, err
	}

	// Unmarshal sets the version even if a later one has given another field a new type.
	var s stored
	err = json.Unmarshal(data, &s)
	switch {
	case s.Version > formatVersion:
		return Record{}, errLaterVersion
	case err != nil, s.Version != formatVersion, s.Token == "", !isLoopback(s.API):
		return Record{}, errDamaged
	case s.Network != networkID():
		return Record{}, errElsewhere
	}
	return s.Record, nil
}

func isLoopback(url string) bool {
	hostPort, isHTTP := strings.CutPrefix(url, "http://")
	address, err := netip.ParseAddrPort(hostPort)
	return isHTTP && err == nil && address.Addr().IsLoopback()
}
