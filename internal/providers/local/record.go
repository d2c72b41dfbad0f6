package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	recordVersion = 1
	// maxRecord is the maximum size of a state file in bytes. A real state file is well under 1 KiB.
	maxRecord = 64 << 10

	recordSuffix, authSuffix, logSuffix, tmpSuffix = ".json", ".auth", ".log", ".tmp"
	tlsSuffix                                      = ".pem"
)

// record is the content of an instance's state file. It contains no secrets. The file is never
// rewritten, because the proxy process holds a lock on it.
type record struct {
	Version int    `json:"version"`
	Host    string `json:"host"`
	Name    string `json:"name"`
	// Identity is a random UUID that Create assigns. It tells apart instances that had the same name.
	Identity  string         `json:"identity"`
	CreatedAt time.Time      `json:"createdAt"`
	Marks     provider.Marks `json:"marks"`
	Listen    netip.Addr     `json:"listen"`
	Port      int32          `json:"port"`
	Exit      netip.Addr     `json:"exit"`
	// Authenticated is true if the process was started with a credentials file.
	Authenticated bool `json:"authenticated"`
	// Encrypted says that the process was started with a certificate.
	Encrypted bool `json:"encrypted,omitempty"`
}

// valid reports whether r is complete and describes the instance with this name on this host.
func (r record) valid(host, name string) bool {
	return r.Version == recordVersion && r.Host == host && r.Name == name && r.Identity != "" &&
		r.Port >= 1 && r.Port <= 65535 && r.Listen.IsValid() && r.Exit.IsValid()
}

// openRecord opens the state file of the named instance for reading. The error matches
// fs.ErrNotExist if the file is missing, and errForeignFile if it is not a regular file.
func (p *Provider) openRecord(name string) (*os.File, error) {
	file := name + recordSuffix
	if info, err := p.folder.Lstat(file); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: %w", file, errForeignFile)
	}
	// O_NONBLOCK keeps the open from hanging if the file was replaced by a named pipe after the Lstat.
	return p.folder.OpenFile(file, os.O_RDONLY|unix.O_NONBLOCK, 0)
}

// read parses the state file of the named instance. The error matches errForeignFile if the content
// is invalid.
func (p *Provider) read(name string) (record, error) {
	f, err := p.openRecord(name)
	if err != nil {
		return record{}, err
	}
	defer f.Close() //nolint:errcheck // the file is only read

	data, err := readBounded(f, maxRecord)
	if err != nil {
		return record{}, err
	}

	var r record
	if len(data) > maxRecord || json.Unmarshal(data, &r) != nil || !r.valid(p.host, name) {
		return record{}, fmt.Errorf("%s: %w", name+recordSuffix, errForeignFile)
	}
	return r, nil
}

// write creates the state file of r atomically. On error it leaves no file behind.
func (p *Provider) write(r record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}

	tmp, err := p.writeTemp(r.Name+recordSuffix, append(data, '\n'))
	if err != nil {
		return err
	}

	// Use a hard link, which fails if the file already exists. A rename would silently replace the file.
	if err := p.folder.Link(tmp, r.Name+recordSuffix); err != nil {
		_ = p.folder.Remove(tmp)
		return err
	}
	if err := errors.Join(p.folder.Remove(tmp), p.sync()); err != nil {
		_ = p.remove(r.Name)
		return err
	}
	return nil
}

func (p *Provider) writeAuth(name string, creds provider.Credentials) error {
	return p.replaceFile(name+authSuffix, creds.Username+":"+creds.Password+"\n")
}

func (p *Provider) writeKeyPair(name string, pair provider.KeyPair) error {
	return p.replaceFile(name+tlsSuffix, pair.Certificate+"\n"+pair.Key)
}

func (p *Provider) replaceFile(file, content string) error {
	tmp, err := p.writeTemp(file, []byte(content))
	if err != nil {
		return err
	}
	if err := p.folder.Rename(tmp, file); err != nil {
		_ = p.folder.Remove(tmp)
		return err
	}
	return p.sync()
}

// remove deletes all files of the instance. The state file goes last, so that the instance stays
// visible while any of its files remain.
func (p *Provider) remove(name string) error {
	for _, suffix := range []string{authSuffix, tlsSuffix, logSuffix, recordSuffix} {
		p.step("remove" + suffix)
		if err := p.removeFile(name + suffix); err != nil {
			return err
		}
	}
	return p.sync()
}

// all returns every valid state file of this host. It includes those of other installations,
// because their instances also occupy addresses of the pool.
func (p *Provider) all() ([]record, error) {
	names, err := p.entries()
	if err != nil {
		return nil, err
	}

	var out []record
	for _, file := range names {
		name, ok := strings.CutSuffix(file, recordSuffix)
		if !ok || !instanceName.MatchString(name) {
			continue
		}

		switch r, err := p.read(name); {
		case err == nil:
			out = append(out, r)
		case errors.Is(err, errForeignFile), errors.Is(err, fs.ErrNotExist):
		default:
			return nil, err
		}
	}
	return out, nil
}
