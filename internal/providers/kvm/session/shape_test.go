package session_test

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/digitalocean/go-libvirt/socket"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session/wiretest"
)

// calls returns the names of all methods of session.API.
func calls() (names []string) {
	api := reflect.TypeFor[session.API]()
	for method := range api.Methods() {
		names = append(names, method.Name)
	}
	return names
}

// call calls the named method of session.API with zero values as arguments.
func call(r *rig, name string) error {
	_, err := session.Call(r.t.Context(), r.Host, name, func(api session.API) (struct{}, error) {
		method := reflect.ValueOf(api).MethodByName(name)
		in := make([]reflect.Value, method.Type().NumIn())
		for i := range in {
			in[i] = reflect.Zero(method.Type().In(i))
		}
		out := method.Call(in)
		err, _ := reflect.TypeAssert[error](out[len(out)-1])
		return struct{}{}, err
	})
	return err
}

// A response can claim that an array has two billion elements, or a string two billion bytes. The client
// library would allocate that memory before reading any data, so the claim must be rejected first.
func TestClaims(t *testing.T) {
	for _, name := range calls() {
		for _, status := range []uint32{socket.StatusOK, socket.StatusError} {
			bubble(t, fmt.Sprintf("%s, status %d", name, status), nil, func(t *testing.T, r *rig) {
				for _, claim := range []uint32{1<<31 - 1, 1 << 24, 1 << 31, 1<<32 - 1} {
					// Try the huge length at each position in the payload. The words before it are
					// all 1, which is valid as a count, a string length or a number.
					for words := range 14 {
						var payload []byte
						for _, w := range append(slices.Repeat([]uint32{1}, words), claim, 1, 0, 0) {
							payload = binary.BigEndian.AppendUint32(payload, w)
						}
						r.server.SetFault(on(name, func(c *wiretest.Call) {
							p := c.Answer(payload)
							p.Status = status
							c.Conn.Send(p.Bytes())
						}))

						var before, after runtime.MemStats
						runtime.ReadMemStats(&before)
						_ = call(r, name) // ignore the result, because the payload may happen to be a valid response
						synctest.Wait()
						runtime.ReadMemStats(&after)
						if n := after.TotalAlloc - before.TotalAlloc; n > 4<<20 {
							t.Fatalf("%d behind %d words took %d MiB of memory", claim, words, n>>20)
						}
						r.server.SetFault(nil)
					}
				}
				r.works("afterwards")
			})
		}
	}
}
