package nemcon

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
)

// A serviceCall goes from a part to a named service, with a ticket.
type serviceCall struct {
	part *part
	next http.RoundTripper
	at   int // Its index in the run.
}

// callService takes a copy of the application's request.
func callService(from *part, participant string, call *http.Request, next http.RoundTripper) (*http.Response, error) {
	response, err := (&serviceCall{part: from, next: next}).send(participant, call)
	if err != nil {
		return refuseCall(call, err)
	}
	return response, err
}

func (c *serviceCall) send(participant string, call *http.Request) (*http.Response, error) {
	caller := c.part.caller
	if failure := c.part.outcome().failure; failure != nil {
		return nil, failure
	}
	entry := reportedCall{target: target{participant, originOf(call)}, Method: cmp.Or(call.Method, http.MethodGet),
		Path: call.URL.EscapedPath(), Accept: strings.Join(call.Header.Values(acceptHeader), ",")}
	// A ticket that is given must not be lost because the call's own context ends.
	ticket, at, failure := caller.enter(c.part.ctx, entry)
	if failure != nil {
		return nil, c.part.fail(failure)
	}
	if ticket.IsFutile {
		return nil, &Failure{Reason: "NOT_ACTIVE", Detail: "The call was not sent, since an earlier one has not succeeded."}
	}
	c.at = at
	call.Header.Del(contextHeader)
	if ticket.Probe && !slices.Contains(caller.settings.unprobed, participant) {
		if err := c.probe(call); err != nil {
			return nil, err
		}
	}
	call.Header.Set(ticketHeader, ticket.Ticket)
	call.Header.Set(callHeader, ticket.Call)
	return c.exchange(call, func(entry *reportedCall, answer *reportedAnswer) { entry.Answer = answer })
}

// probe keeps a call from a service that would commit it alone.
func (c *serviceCall) probe(call *http.Request) error {
	probe := call.Clone(call.Context())
	probe.Method, probe.Body, probe.GetBody, probe.ContentLength = http.MethodHead, nil, nil, 0
	maps.DeleteFunc(probe.Header, func(name string, _ []string) bool {
		return strings.HasPrefix(name, "Content-") || name == "Expect"
	})
	probe.Header.Set(ticketHeader, probeTicket)
	response, err := c.exchange(probe, func(entry *reportedCall, answer *reportedAnswer) { entry.Probe = answer })
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, response.Body)
	_ = response.Body.Close()
	if strings.HasPrefix(response.Header.Get(failureHeader), "TICKET_REFUSED") {
		return nil
	}
	c.part.caller.update(c.at, func(entry *reportedCall) { entry.hasFailed = true })
	return &Failure{Reason: "NOT_JOINED", Detail: "The call was not sent, since its service has answered a probe with " +
		response.Status + "."}
}

func (c *serviceCall) exchange(call *http.Request, note func(*reportedCall, *reportedAnswer)) (*http.Response, error) {
	response, err := c.next.RoundTrip(call)
	c.part.caller.update(c.at, func(entry *reportedCall) {
		entry.hasFailed = err != nil
		if err == nil {
			note(entry, reported(response.StatusCode, response.Header))
		} else if failed, isOfNetwork := errors.AsType[*net.OpError](err); isOfNetwork {
			entry.IsUnreached = failed.Op == "dial" && !errors.Is(err, context.Canceled)
		}
	})
	return response, err
}

func originOf(call *http.Request) string { return call.URL.Scheme + "://" + call.URL.Host }
