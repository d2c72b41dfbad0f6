package dial

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/crypto/ssh"
)

const (
	// maxKeyFile is the maximum size of a private key file or a certificate file, in bytes.
	maxKeyFile = 1 << 20

	certSuffix = "-cert.pub"
)

// readKey returns the signers for user authentication: the certificate, if there is one, and then
// the plain key. It does not block. Its errors have the reason KeyUnreadable.
func readKey(file string) ([]ssh.Signer, error) {
	data, err := readFile(file, maxKeyFile)
	if err != nil {
		return nil, failed(KeyUnreadable, err, "key file %s cannot be read: %v; check that it is mounted", file, err)
	}

	key, err := parseKey(data)
	if err != nil {
		// Leave out the parser's error, because it may quote part of the key file.
		why := "is not a valid SSH private key; create one with ssh-keygen"
		if _, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok {
			why = "is protected by a passphrase; use a key without one"
		}
		return nil, failed(KeyUnreadable, nil, "key file %s %s", file, why)
	}

	cert, err := readCert(file+certSuffix, key)
	if err != nil {
		return nil, failed(KeyUnreadable, err, "certificate %s cannot be used: %v; renew or remove it",
			file+certSuffix, err)
	}
	if cert != nil {
		return []ssh.Signer{cert, key}, nil
	}
	return []ssh.Signer{key}, nil
}

// parseKey parses a private key. It restricts an RSA key to SHA-2 signatures, because the SSH
// library would fall back to SHA-1 if a server does not advertise SHA-2.
func parseKey(data []byte) (ssh.Signer, error) {
	key, err := ssh.ParsePrivateKey(data)
	if err != nil || key.PublicKey().Type() != ssh.KeyAlgoRSA {
		return key, err
	}

	signer, ok := key.(ssh.AlgorithmSigner)
	if !ok {
		return nil, errors.New("cannot choose the algorithm")
	}
	return ssh.NewSignerWithAlgorithms(signer, []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256})
}

// readCert returns a signer that combines key with the certificate in file. It returns nil and no
// error if the file does not exist.
func readCert(file string, key ssh.Signer) (ssh.Signer, error) {
	data, err := readFile(file, maxKeyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	parsed, _, _, _, err := ssh.ParseAuthorizedKey(data)
	if err != nil {
		return nil, errors.New("it is malformed")
	}

	cert, ok := parsed.(*ssh.Certificate)
	if !ok || cert.CertType != ssh.UserCert {
		return nil, errors.New("it is not a user certificate")
	}

	signer, err := ssh.NewCertSigner(cert, key)
	if err != nil {
		return nil, fmt.Errorf("it does not match the private key")
	}
	return signer, nil
}
