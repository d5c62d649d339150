package nemcon

import (
	"net/http"
)

// Calls is a client whose calls join the transaction of their context, if they go to one of [Config]'s services or to a
// --call port of a sidecar.
var Calls = &http.Client{Transport: Transport(nil)}

// Transport makes a client of your own work as [Calls] does. A nil base stands for [http.DefaultTransport].
func Transport(base http.RoundTripper) http.RoundTripper { return transport{base} }

type transport struct{ base http.RoundTripper }

func (t transport) RoundTrip(call *http.Request) (*http.Response, error) {
	current := scopeOf(call.Context())
	if current == nil {
		if !isSafe(call.Method) && currentSettings().participantAt(call.URL) != "" {
			return refuseCall(call, failOpenParts(refusal("A call to a named service has neither a request's context nor "+
				"that of nemcon.Outside, so it would commit alone. Send it by Do, with http.NewRequestWithContext.")))
		}
		return t.next().RoundTrip(call)
	}
	if err := current.checkIsNotLent(); err != nil {
		return refuseCall(call, err)
	}
	call = call.Clone(call.Context())
	call.Header.Set(contextHeader, current.context)
	if current.part == nil {
		return t.next().RoundTrip(call)
	}
	response, err := t.sendFromPart(current.part, call)
	// A refused call fails the request, even if the handler ignores the response.
	if err == nil && response.Header.Get(failureHeader) != "" {
		current.part.fail(failureFromHeader(response.Header.Get(failureHeader)))
	}
	return response, err
}

func (t transport) sendFromPart(from *part, call *http.Request) (*http.Response, error) {
	settings := from.caller.settings
	participant := settings.participantAt(call.URL)
	switch {
	case settings.mistake != nil:
		return refuseCall(call, from.fail(settings.mistake))
	case participant != "" && !from.isWorking():
		// Like a statement after the response, it goes alone after a commit.
		if err := from.awaitCommit(call.Context()); err != nil {
			return refuseCall(call, err)
		}
		call.Header.Set(contextHeader, noTransaction)
		return t.next().RoundTrip(call)
	case isSafe(call.Method):
	case participant == "" && call.Response != nil && settings.participantAt(call.Response.Request.URL) != "":
		return refuseCall(call, from.fail(refusal("A service redirects a call to "+originOf(call)+
			", where it would commit alone. Name that address among the services.")))
	default:
		from.noteCall()
	}
	if participant == "" {
		return t.next().RoundTrip(call)
	}
	return callService(from, participant, call, t.next())
}

// refuseCall closes the body, as each [http.RoundTripper] has to.
func refuseCall(call *http.Request, err error) (*http.Response, error) {
	if call.Body != nil {
		_ = call.Body.Close()
	}
	return nil, err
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

func isSafe(method string) bool {
	switch method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return false
}
