package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"strings"
	"time"
)

// tryServerNames asks for a page with each name, in each kind of handshake, and then once more in
// the resumed session.
func tryServerNames(address, certFile, keyFile string) error {
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return err
	}
	kinds := map[string]*tls.Config{
		"TLS 1.2": {MaxVersion: tls.VersionTLS12},
		"TLS 1.3": {},
		// The first hello has a key only for the exchange that the server likes less.
		"a second hello":    {CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.CurveP256}},
		"post-quantum only": {CurvePreferences: []tls.CurveID{tls.X25519MLKEM768}},
	}
	for _, name := range []string{"localhost", "localhost:2379", "[::1]:2379", "*.etcd.example", "unix:///a b"} {
		for kind, settings := range kinds {
			config := settings.Clone()
			config.ServerName = name
			// No certificate is valid for these names. The signature of the handshake is still checked.
			config.InsecureSkipVerify = true
			config.Certificates = []tls.Certificate{pair}
			config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
			for _, resumes := range []bool{false, true} {
				state, err := askForPage(address, config)
				if err != nil {
					return fmt.Errorf("%s with %s: %w", name, kind, err)
				}
				if state.DidResume != resumes || state.HelloRetryRequest != (kind == "a second hello") {
					return fmt.Errorf("%s with %s: resumed %t, second hello %t", name, kind, state.DidResume, state.HelloRetryRequest)
				}
			}
		}
	}
	return nil
}

func askForPage(address string, config *tls.Config) (state tls.ConnectionState, err error) {
	connection, err := tls.Dial("tcp", address, config)
	if err != nil {
		return state, err
	}
	defer connection.Close()
	if err := connection.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return state, err
	}
	if _, err := io.WriteString(connection, "GET /version HTTP/1.0\r\n\r\n"); err != nil {
		return state, err
	}
	if page, err := io.ReadAll(connection); !strings.Contains(string(page), "etcdserver") {
		return state, fmt.Errorf("the page is %q: %v", page, err)
	}
	return connection.ConnectionState(), nil
}
