package session

import (
	"encoding/binary"
	"errors"
	"reflect"

	"github.com/digitalocean/go-libvirt"
)

// maxElements limits the length of an array in a response. It is libvirt's own largest limit among
// the calls that this provider makes (REMOTE_NETWORK_DHCP_LEASES_MAX in its remote_protocol.x).
const maxElements = 65536

// refusal is the layout of an error response, as far as the client library decodes it.
type refusal struct {
	Code, Domain, Optional uint32
	Message                string
}

// answers maps libvirt procedure numbers to the types of their responses. The client library does
// not decode the responses of the other procedures in use.
var answers = map[uint32]reflect.Type{
	4:   reflect.TypeFor[libvirt.ConnectGetVersionRet](),
	7:   reflect.TypeFor[libvirt.ConnectGetCapabilitiesRet](),
	16:  reflect.TypeFor[libvirt.DomainGetInfoRet](),
	23:  reflect.TypeFor[libvirt.DomainLookupByNameRet](),
	24:  reflect.TypeFor[libvirt.DomainLookupByUUIDRet](),
	46:  reflect.TypeFor[libvirt.NetworkLookupByNameRet](),
	66:  reflect.TypeFor[libvirt.AuthListRet](),
	84:  reflect.TypeFor[libvirt.StoragePoolLookupByNameRet](),
	87:  reflect.TypeFor[libvirt.StoragePoolGetInfoRet](),
	88:  reflect.TypeFor[libvirt.StoragePoolGetXMLDescRet](),
	93:  reflect.TypeFor[libvirt.StorageVolCreateXMLRet](),
	95:  reflect.TypeFor[libvirt.StorageVolLookupByNameRet](),
	98:  reflect.TypeFor[libvirt.StorageVolGetInfoRet](),
	99:  reflect.TypeFor[libvirt.StorageVolGetXMLDescRet](),
	157: reflect.TypeFor[libvirt.ConnectGetLibVersionRet](),
	196: reflect.TypeFor[libvirt.DomainCreateWithFlagsRet](),
	212: reflect.TypeFor[libvirt.DomainGetStateRet](),
	228: reflect.TypeFor[libvirt.NodeGetMemoryStatsRet](),
	265: reflect.TypeFor[libvirt.DomainGetMetadataRet](),
	273: reflect.TypeFor[libvirt.ConnectListAllDomainsRet](),
	282: reflect.TypeFor[libvirt.StoragePoolListAllVolumesRet](),
	341: reflect.TypeFor[libvirt.NetworkGetDhcpLeasesRet](),
	350: reflect.TypeFor[libvirt.DomainDefineXMLFlagsRet](),
	353: reflect.TypeFor[libvirt.DomainInterfaceAddressesRet](),
	420: reflect.TypeFor[libvirt.DomainAgentSetResponseTimeoutRet](),
}

var errShape = errors.New("a response is shorter than its declared length; this is not libvirt")

// fits checks that the XDR payload b really contains as much data as its length fields claim for
// type t. The client library allocates memory from those fields before it reads any data
// (digitalocean/go-libvirt, decodeArray and DecodeFixedOpaque in its xdr2).
func fits(t reflect.Type, b []byte) error {
	_, err := skip(t, b)
	return err
}

// skip skips one XDR-encoded value of type t at the start of b and returns the remaining bytes.
func skip(t reflect.Type, b []byte) (rest []byte, err error) {
	switch t.Kind() { //nolint:exhaustive // all other kinds in responses take four bytes, as handled below
	case reflect.Int64, reflect.Uint64, reflect.Float64:
		return cut(b, 8)
	case reflect.String:
		n, b, err := count(b)
		if err != nil {
			return nil, err
		}
		return cut(b, padded(n))
	case reflect.Array: // all fixed-size arrays in responses are byte arrays
		return cut(b, padded(t.Len()))
	case reflect.Slice:
		n, b, err := count(b)
		if err != nil || n > maxElements || n*4 > len(b) { // an XDR element takes at least four bytes
			return nil, errShape
		}
		for range n {
			if b, err = skip(t.Elem(), b); err != nil {
				return nil, err
			}
		}
		return b, nil
	case reflect.Struct:
		for field := range t.Fields() {
			if b, err = skip(field.Type, b); err != nil {
				return nil, err
			}
		}
		return b, nil
	}
	return cut(b, 4) // XDR encodes all smaller types in four bytes
}

func count(b []byte) (n int, rest []byte, err error) {
	if len(b) < 4 {
		return 0, nil, errShape
	}
	n64 := int64(binary.BigEndian.Uint32(b))
	if n64 > int64(len(b)-4) {
		return 0, nil, errShape
	}
	return int(n64), b[4:], nil
}

func cut(b []byte, n int) ([]byte, error) {
	if n > len(b) {
		return nil, errShape
	}
	return b[n:], nil
}

func padded(n int) int { return (n + 3) &^ 3 }
