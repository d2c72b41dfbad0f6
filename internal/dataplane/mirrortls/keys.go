package mirrortls

import (
	"bytes"
	"crypto/ecdh"
	"crypto/mlkem"
	"crypto/rand"
	"fmt"
	"slices"

	utls "github.com/refraction-networking/utls"
)

// maxShares bounds the keys that one hello makes the gateway generate. Firefox sends three.
const maxShares = 5

var curves = map[utls.CurveID]ecdh.Curve{
	utls.X25519: ecdh.X25519(), utls.CurveP256: ecdh.P256(), utls.CurveP384: ecdh.P384(), utls.CurveP521: ecdh.P521(),
	utls.X25519MLKEM768: ecdh.X25519(), utls.X25519Kyber768Draft00: ecdh.X25519(),
}

// keys are the private keys of one hello. utls would generate them too, but it forgets all
// classical keys except the first (refraction-networking/utls#402), and never uses one key in two
// shares, as Firefox and Go do.
type keys struct {
	classical map[utls.CurveID]*ecdh.PrivateKey
	mlkem     *mlkem.DecapsulationKey768
}

// generateKeys puts new public keys into shares. recorded are the key shares that the client itself
// has sent.
func generateKeys(shares []utls.KeyShare, recorded []extension) (*keys, error) {
	if len(shares) > maxShares {
		return nil, fmt.Errorf("the hello has %d key shares", len(shares))
	}

	k := &keys{classical: map[utls.CurveID]*ecdh.PrivateKey{}}
	reuse := reusesX25519(recorded)
	var last *ecdh.PrivateKey // the most recent X25519 key
	for i := range shares {
		share := &shares[i]
		if isGREASE(uint16(share.Group)) {
			continue
		}

		curve, supported := curves[share.Group]
		if !supported {
			return nil, fmt.Errorf("the hello has a key share for the unsupported group %d", share.Group)
		}

		key := last
		var err error
		if !reuse || key == nil || curve != ecdh.X25519() {
			key, err = curve.GenerateKey(rand.Reader)
		}
		if err != nil {
			return nil, err
		}

		if curve == ecdh.X25519() {
			last = key
		}
		k.classical[share.Group] = key
		if share.Data, err = k.public(share.Group); err != nil {
			return nil, err
		}
	}
	return k, nil
}

func reusesX25519(shares []extension) bool {
	hybrid := indexOf(shares, uint16(utls.X25519MLKEM768))
	plain := indexOf(shares, uint16(utls.X25519))
	return hybrid >= 0 && plain >= 0 && bytes.HasSuffix(shares[hybrid].data, shares[plain].data)
}

// public returns the public key data of the TLS key share for group.
func (k *keys) public(group utls.CurveID) (data []byte, err error) {
	classical := k.classical[group].PublicKey().Bytes()
	if group != utls.X25519MLKEM768 && group != utls.X25519Kyber768Draft00 {
		return classical, nil
	}

	if k.mlkem == nil {
		if k.mlkem, err = mlkem.GenerateKey768(); err != nil {
			return nil, err
		}
	}

	if group == utls.X25519Kyber768Draft00 {
		return slices.Concat(classical, k.mlkem.EncapsulationKey().Bytes()), nil
	}
	return slices.Concat(k.mlkem.EncapsulationKey().Bytes(), classical), nil
}

// forGroup returns the keys that utls needs once the site has chosen group. If the hello has no key
// share for that group, the site is asking for another hello. utls then generates a new key, but
// only if it already has some key, so any key is returned.
func (k *keys) forGroup(group utls.CurveID) *utls.KeySharePrivateKeys {
	key, found := k.classical[group]
	if !found {
		for _, key = range k.classical {
			break
		}
	}
	return &utls.KeySharePrivateKeys{Ecdhe: key, MlkemEcdhe: key, Mlkem: k.mlkem}
}
