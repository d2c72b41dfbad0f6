package kvm_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session/wiretest"
)

// If the connection breaks while the seed is uploaded, the domain is not started, and the next
// Create uploads the whole seed.
func TestDeathInMidSeed(t *testing.T) {
	for name, die := range map[string]func(h *hypervisor){
		"of the host":    func(h *hypervisor) { h.CutAll() },
		"of the daemon":  func(h *hypervisor) { h.libvirt.Cut() },
		"of its process": nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newT(t)
			all := w.overSSH(t)
			p := w.through(all, hostA)
			req := w.request()
			ref := w.ref(req, 1)
			if die == nil {
				// libvirtd sends an empty stream packet, which looks like the end of the stream,
				// before it sends the error.
				all[hostA].libvirt.SetFault(on("StorageVolUpload", func(c *wiretest.Call) {
					c.Conn.Send(c.Answer(nil).Bytes())
					c.Conn.Send(c.Stream(2, nil).Bytes())
					c.Conn.Send(c.StreamError(libvirt.Error{
						Code: uint32(libvirt.ErrSystemError), Message: "Input/output error",
					}).Bytes())
				}))
				err := p.Create(t.Context(), req, ref)
				expect(t, "Create", err, provider.ErrTransient, "", "StorageVolUpload", "Input/output error")
			} else {
				w.wires[hostA].Once(libvirttest.On("StorageVolUpload"), func(_ string, do func() error) error {
					die(all[hostA])
					return do()
				})
				err := p.Create(t.Context(), req, ref)
				expect(t, "Create", err, provider.ErrTransient, provider.ReasonUnreachable,
					"StorageVolUpload: the connection was lost")
			}

			if e := w.only(); e.State != libvirt.DomainShutoff {
				t.Errorf("the domain is in state %d", e.State)
			}
			if got, _ := w.daemons[hostA].Volume(w.volume(ref, "seed.iso")); len(got) != 0 {
				t.Errorf("%d bytes of the seed are there", len(got))
			}

			w.expect(t, "after that", p, ref, "Provisioning")
			all[hostA].libvirt.SetFault(nil)
			must(w.t, p.Create(t.Context(), req, ref))
			seed, err := kvm.SeedISO(w.only().UUID, req.Name, req.CloudInit, false)
			must(w.t, err)
			if got, _ := w.daemons[hostA].Volume(w.volume(ref, "seed.iso")); len(got) != len(seed) ||
				!bytes.Contains(got, []byte("#cloud-config")) {
				t.Errorf("%d bytes of the seed are there, want %d", len(got), len(seed))
			}

			w.comesUp(t, "created", p, ref)
			must(w.t, p.Delete(t.Context(), ref))
			if left := w.instances(); len(left) > 0 {
				t.Errorf("left are %v", left)
			}
		})
	}
}

// planned calls Plan until the base image download has succeeded or failed, and returns Plan's error.
func (w *world) planned(p *kvm.Provider, req provider.CreateRequest) error {
	w.t.Helper()
	for range 5000 {
		_, err := p.Plan(w.t.Context(), req)
		// Also retry if the host is unreachable, because the fault that cut the download's
		// connection may have cut the shared connection too.
		if err == nil || !strings.Contains(err.Error(), "is being downloaded") &&
			(strings.Contains(err.Error(), "image") || provider.Reason(err) != provider.ReasonUnreachable) {
			return err
		}
		must(w.t, pause(w.t.Context()))
	}

	w.t.Fatalf("the download has no end")
	return nil
}

// If the connection breaks while a base image is uploaded, the partial image is not used and is deleted.
func TestDeathInMidImage(t *testing.T) {
	for name, die := range map[string]func(h *hypervisor){
		"of the host":    func(h *hypervisor) { h.CutAll() },
		"of the daemon":  func(h *hypervisor) { h.libvirt.Cut() },
		"of its process": nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(providertest.Go(t)) // unlike with newT, the hosts have no base image yet
			all := w.overSSH(t)
			p := w.through(all, hostA)
			req := w.request()
			if die == nil {
				all[hostA].libvirt.SetFault(on("StorageVolUpload", func(c *wiretest.Call) {
					c.Conn.Send(c.Answer(nil).Bytes())
					c.Conn.Send(c.Stream(2, nil).Bytes())
					c.Conn.Send(c.StreamError(libvirt.Error{
						Code: uint32(libvirt.ErrSystemError), Message: "Input/output error",
					}).Bytes())
				}))
			} else {
				w.wires[hostA].Once(libvirttest.On("StorageVolUpload"), func(_ string, do func() error) error {
					die(all[hostA])
					return do()
				})
			}

			for range 2 { // the download is not retried immediately, so the error stays the same
				expect(t, "Plan", w.planned(p, req), provider.ErrTransient, "", "image", "StorageVolUpload")
				ref := w.ref(req, 1)
				expect(t, "Create", p.Create(t.Context(), req, ref), provider.ErrTransient, "", "StorageVolUpload")
			}

			if v := w.daemons[hostA].Volumes(); len(v) > 0 {
				t.Errorf("left are %v", v)
			}

			all[hostA].libvirt.SetFault(nil)
			w.clock.Step(time.Minute)
			must(w.t, w.planned(p, req))
			var whole int
			for _, v := range w.daemons[hostA].Volumes() {
				if got, _ := w.daemons[hostA].Volume(v); bytes.Equal(got, image) {
					whole++
				}
			}

			if v := w.daemons[hostA].Volumes(); whole != 1 || len(v) != 2 {
				t.Errorf("there are %v, %d of them with the image", v, whole)
			}
		})
	}
}
