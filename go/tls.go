package nemcon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"sync/atomic"
)

// tlsFiles are read for each connection, so that their renewal needs no restart.
type tlsFiles struct {
	authority, certificate, key string
	latest                      atomic.Pointer[tls.Config]
}

// tlsFromEnvironment returns nil if the system's authorities count.
func tlsFromEnvironment() (*tlsFiles, *Failure) {
	files := &tlsFiles{
		authority:   os.Getenv("NEMCON_TLS_AUTHORITY"),
		certificate: os.Getenv("NEMCON_TLS_CERTIFICATE"),
		key:         os.Getenv("NEMCON_TLS_KEY"),
	}
	if files.authority+files.certificate+files.key == "" {
		return nil, nil
	}
	if files.authority == "" || (files.certificate == "") != (files.key == "") {
		return nil, misconfigured("Set NEMCON_TLS_AUTHORITY, and with it both NEMCON_TLS_CERTIFICATE and NEMCON_TLS_KEY, " +
			"or neither.")
	}
	return files, files.read()
}

func (f *tlsFiles) read() *Failure {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if text, err := os.ReadFile(f.authority); err != nil || !config.RootCAs.AppendCertsFromPEM(text) {
		return misconfigured("NEMCON_TLS_AUTHORITY names " + f.authority + ", which is no readable certificate in PEM.")
	}
	if f.certificate != "" {
		pair, err := tls.LoadX509KeyPair(f.certificate, f.key)
		if err != nil {
			return misconfigured("NEMCON_TLS_CERTIFICATE and NEMCON_TLS_KEY can't be used: " + err.Error() + ".")
		}
		// From the field Certificates, Go would hold back one of another authority, and the server could not log it.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	f.latest.Store(config)
	return nil
}

func (f *tlsFiles) dial(ctx context.Context, network, address string) (net.Conn, error) {
	// A renewal replaces the files one after the other, and the old ones do until all are there.
	_ = f.read()
	return (&tls.Dialer{Config: f.latest.Load()}).DialContext(ctx, network, address)
}
