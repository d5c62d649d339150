// Package nemcongrpc lets unary gRPC calls join nemcon's transactions. It passes each call through the main module's
// transport or middleware as an HTTP request, so both kinds of calls have the same rules.
package nemcongrpc

import (
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"nemcon.invalid/nemcon/internal/intercepted"
)

const (
	ticketKey  = "nemcon-ticket"
	failureKey = "nemcon-failure"
	// refusedTicket begins the answer to a probe.
	refusedTicket = "TICKET_REFUSED"
)

func init() { intercepted.IsImported = true }

// statusOf follows google.rpc.Code, except that a cancelled call has no answer, and so counts as a failure.
func statusOf(code codes.Code) int {
	switch code {
	case codes.OK:
		return http.StatusOK
	case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange:
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.NotFound:
		return http.StatusNotFound
	case codes.AlreadyExists, codes.Aborted:
		return http.StatusConflict
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests
	case codes.Unimplemented:
		return http.StatusNotImplemented
	case codes.DeadlineExceeded:
		return http.StatusGatewayTimeout
	case codes.Unavailable:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// headerOf returns nemcon's entries, and the trace context.
func headerOf(all metadata.MD) http.Header {
	header := http.Header{}
	for key, values := range all {
		if strings.HasPrefix(key, "nemcon-") || key == "traceparent" {
			header[http.CanonicalHeaderKey(key)] = values
		}
	}
	return header
}

func metadataOf(header http.Header) metadata.MD {
	all := metadata.MD{}
	for name := range header {
		all.Set(name, strings.TrimSpace(header.Get(name)))
	}
	return all
}
