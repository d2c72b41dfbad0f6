package factory

import (
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// Demo has the defaults of proxies in a demo, whose exits reach nothing but its site.
type Demo struct {
	// ProbeURL is the site's front page. It shows the caller's address, so --observe-exit works with it.
	ProbeURL      string
	ProbeInterval time.Duration
	// Port is the site's port. Unlike 3128, it is known to be free on the proxies' addresses.
	Port int32
}

// DemoOf returns nil unless up, which can be nil, is a demo.
func DemoOf(up *standalone.Running) *Demo {
	if up == nil || up.Site == "" {
		return nil
	}
	// The supervisor has written the URL.
	port, _ := strconv.ParseUint(up.Site[strings.LastIndex(up.Site, ":")+1:], 10, 16)
	return &Demo{ProbeURL: up.Site + "/", ProbeInterval: 5 * time.Second, Port: int32(port)}
}

// Demo returns nil unless the installation is a running demo.
func (in *Installation) Demo() *Demo {
	_, up, _ := in.local() // The command reports the error if it needs a connection.
	return DemoOf(up)
}

// ProbeFlags returns the defaults of the flags for health checks, by name. A nil Demo has none.
func (d *Demo) ProbeFlags() map[string]string {
	if d == nil {
		return nil
	}
	return map[string]string{"probe-url": d.ProbeURL, "probe-interval": d.ProbeInterval.String()}
}
