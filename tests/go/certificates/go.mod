// What Go's standard library makes of certificates and handshakes.
module ferrod/tests/go/certificates

go 1.26.0
