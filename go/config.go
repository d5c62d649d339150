package nemcon

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
)

// A Config says where nemcon and the other services are. A field that is not set comes from its environment variable.
type Config struct {
	// URLs are the addresses of nemcon serve and its standby, or that of a sidecar. NEMCON_URL separates them by commas.
	URLs []string
	// Services has the participant of each address that the application calls: an origin, HOST:PORT, or a host with any
	// port. NEMCON_SERVICES has the form "stock:8001=stock,billing=billing".
	Services map[string]string
	// Unprobed are the participants whose services get no probe. Its variable is NEMCON_NO_PROBE.
	Unprobed []string
	// Plain are the prefixes of the routes that take a write with neither a ticket nor Nemcon-Context: none. By default
	// all do if the database's participant is known, and none does otherwise. Its variable is NEMCON_PLAIN.
	Plain []string
	// TLS is for https addresses of nemcon. Its variables are NEMCON_TLS_AUTHORITY, NEMCON_TLS_CERTIFICATE and NEMCON_TLS_KEY.
	TLS *tls.Config
	// Token identifies this caller in place of a certificate. Its variable is NEMCON_CALLER_TOKEN.
	Token string
}

// settings are a Config that has been checked.
type settings struct {
	server   *server
	services map[string]string // By HOST:PORT or host, in lower case.
	unprobed []string
	plain    []string
	mistake  *Failure
}

var (
	configured      atomic.Pointer[settings]
	fromEnvironment = sync.OnceValue(func() *settings { return settingsOf(Config{}) })
)

// Configure sets the process up for [Transact] and for calls with tickets. Without it the environment counts.
func Configure(config Config) error {
	checked := settingsOf(config)
	if checked.mistake != nil {
		return checked.mistake
	}
	configured.Store(checked)
	return nil
}

func currentSettings() *settings {
	if given := configured.Load(); given != nil {
		return given
	}
	return fromEnvironment()
}

func settingsOf(config Config) *settings {
	result := &settings{unprobed: listOr(config.Unprobed, "NEMCON_NO_PROBE"), plain: listOr(config.Plain, "NEMCON_PLAIN")}
	var ofServer *Failure
	result.services, result.mistake = servicesOf(config.Services)
	result.server, ofServer = serverOf(config)
	result.mistake = cmp.Or(result.mistake, ofServer)
	return result
}

func listOr(given []string, variable string) []string {
	if given != nil {
		return given
	}
	return strings.Fields(strings.ReplaceAll(os.Getenv(variable), ",", " "))
}

func misconfigured(detail string) *Failure { return &Failure{Reason: "CONFIG_INVALID", Detail: detail} }

func servicesOf(given map[string]string) (map[string]string, *Failure) {
	if given == nil {
		given = map[string]string{}
		for _, entry := range listOr(nil, "NEMCON_SERVICES") {
			address, participant, _ := strings.Cut(entry, "=")
			given[address] = participant
		}
	}
	services := map[string]string{}
	for address, participant := range given {
		text := address
		if !strings.Contains(text, "://") {
			text = "//" + text
		}
		parsed, err := url.Parse(text)
		if err != nil || parsed.Host == "" || len(parsed.Path) > 1 || participant == "" {
			return nil, misconfigured("The service " + address + " needs an origin or a host without a path, and a " +
				"participant, as in NEMCON_SERVICES=stock:8001=stock.")
		}
		services[placeOf(parsed)] = participant
	}
	return services, nil
}

// placeOf returns HOST:PORT, or only the host if neither a port nor a scheme is given.
func placeOf(address *url.URL) string {
	host := strings.ToLower(address.Hostname())
	if port := cmp.Or(address.Port(), map[string]string{"http": "80", "https": "443"}[address.Scheme]); port != "" {
		return net.JoinHostPort(host, port)
	}
	return host
}

// participantAt returns "" for an address that is not a named service's.
func (s *settings) participantAt(address *url.URL) string {
	return cmp.Or(s.services[placeOf(address)], s.services[strings.ToLower(address.Hostname())])
}

func serverOf(config Config) (*server, *Failure) {
	// No proxy of the environment is asked.
	transport := &http.Transport{TLSClientConfig: config.TLS, MaxIdleConnsPerHost: 256, IdleConnTimeout: idleConnectionTimeout}
	if config.TLS == nil {
		files, failure := tlsFromEnvironment()
		if failure != nil {
			return nil, failure
		}
		if files != nil {
			transport.DialTLSContext = files.dial
		}
	}
	result := &server{token: cmp.Or(config.Token, os.Getenv("NEMCON_CALLER_TOKEN")), client: &http.Client{Transport: transport}}
	for _, text := range listOr(config.URLs, "NEMCON_URL") {
		address, err := url.Parse(text)
		if err != nil || address.Host == "" || (address.Scheme != "http" && address.Scheme != "https") {
			return nil, misconfigured("An address of nemcon has to look like http://127.0.0.1:7410. Check NEMCON_URL.")
		}
		if result.token != "" && address.Scheme == "http" && !isLoopback(address) && os.Getenv("NEMCON_PLAINTEXT") != "allowed" {
			return nil, misconfigured("Others could read the token on its way to " + address.Host + ". Use an https " +
				"address, or set NEMCON_PLAINTEXT=allowed behind a service mesh.")
		}
		result.addresses = append(result.addresses, strings.TrimSuffix(text, "/"))
	}
	return result, nil
}

func isLoopback(address *url.URL) bool {
	return address.Hostname() == "localhost" || net.ParseIP(address.Hostname()).IsLoopback()
}
