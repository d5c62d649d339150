package nemcon

import (
	"net/http"
	"net/url"
	"slices"
)

// Calls is a client for the sidecar's --call ports. Give each call the context of its request, or that of [Outside]:
// the sidecar refuses any other. A request that has sent a call that may write to another address does not run again.
var Calls = &http.Client{Transport: Transport(nil)}

// Transport makes a client of your own work as [Calls] does. A nil base stands for [http.DefaultTransport].
func Transport(base http.RoundTripper) http.RoundTripper { return transport{base} }

type transport struct{ base http.RoundTripper }

func (t transport) RoundTrip(call *http.Request) (*http.Response, error) {
	current := scopeOf(call.Context())
	if current == nil {
		return t.next().RoundTrip(call)
	}
	call = call.Clone(call.Context())
	call.Header.Set(contextHeader, current.context)
	if current.part == nil {
		return t.next().RoundTrip(call)
	}
	if !isSafe(call.Method) {
		current.part.noteCall()
		if !current.isCallPort(call.URL) {
			// The path may hold a secret.
			current.part.noteLasting(call.Method + " " + call.URL.Scheme + "://" + call.URL.Host)
		}
	}
	response, err := t.next().RoundTrip(call)
	// A refused call fails the request, even if the handler ignores the response.
	if err == nil && response.Header.Get(failureHeader) != "" {
		current.part.fail(failureFromHeader(response.Header.Get(failureHeader)))
	}
	return response, err
}

// CloseIdleConnections serves the method of [http.Client] with the same name.
func (t transport) CloseIdleConnections() {
	(&http.Client{Transport: t.next()}).CloseIdleConnections()
}

func (t transport) next() http.RoundTripper {
	if t.base == nil {
		return http.DefaultTransport
	}
	return t.base
}

// isCallPort says whether the sidecar gives a call to this address its ticket.
func (s *scope) isCallPort(target *url.URL) bool {
	isLoopback := slices.Contains([]string{"127.0.0.1", "localhost", "::1"}, target.Hostname())
	return isLoopback && slices.Contains(s.callPorts, target.Port())
}

func isSafe(method string) bool {
	switch method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return false
}
