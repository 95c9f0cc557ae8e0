package main

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"
)

// A chain is what one side of a handshake shows, and what the other side expects.
type chain struct {
	Trusted, Shown [][]byte
	// The host that a client wants; empty if a client shows the certificates.
	Server      string
	CommonNames []string
	Hosts       []string
	Now         int64
}

type verdict struct {
	CommonName string `json:"name"`
	Refusal    string `json:"refusal,omitempty"`
}

// judgeAll reads chains as JSON, and prints one line for each.
func judgeAll(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	in, out := json.NewDecoder(file), json.NewEncoder(os.Stdout)
	for in.More() {
		var next chain
		if err := in.Decode(&next); err != nil {
			return err
		}
		var found verdict
		if found.CommonName, err = next.judge(); err != nil {
			found.Refusal = err.Error()
		}
		if err := out.Encode(found); err != nil {
			return err
		}
	}
	return nil
}

// judge does what crypto/tls does with the certificates of the other side, and then what etcd adds
// for its allowed common names and hosts.
func (c chain) judge() (string, error) {
	options := x509.VerifyOptions{
		Roots:         x509.NewCertPool(),
		Intermediates: x509.NewCertPool(),
		DNSName:       c.Server,
		CurrentTime:   time.Unix(c.Now, 0),
	}
	if c.Server == "" {
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	for _, der := range c.Trusted {
		ca, err := x509.ParseCertificate(der)
		if err != nil {
			return "", err
		}
		options.Roots.AddCert(ca)
	}
	var leaf *x509.Certificate
	for _, der := range c.Shown {
		shown, err := x509.ParseCertificate(der)
		if err != nil {
			return "", err
		}
		if key, isRSA := shown.PublicKey.(*rsa.PublicKey); isRSA && key.N.BitLen() > 8192 {
			return "", errors.New("an RSA key is too long")
		}
		if leaf == nil {
			leaf = shown
		} else {
			options.Intermediates.AddCert(shown)
		}
	}
	if _, err := leaf.Verify(options); err != nil {
		return "", err
	}
	return leaf.Subject.CommonName, c.allows(leaf)
}

func (c chain) allows(leaf *x509.Certificate) error {
	switch leaf.PublicKey.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		return errors.New("the key cannot sign a handshake")
	}
	if len(c.CommonNames) > 0 && !slices.Contains(c.CommonNames, leaf.Subject.CommonName) {
		return errors.New("the common name is not allowed")
	}
	isNamed := func(host string) bool { return leaf.VerifyHostname(host) == nil }
	if len(c.Hosts) > 0 && !slices.ContainsFunc(c.Hosts, isNamed) {
		return errors.New("no host is allowed")
	}
	return nil
}
