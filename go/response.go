package nemcon

import (
	"bytes"
	"cmp"
	"maps"
	"net/http"
	"strings"
	"time"
)

// A heldResponse keeps all that a handler writes, so that a failure of its transaction can still replace it. It has no
// method Unwrap, by which a handler could flush or hijack the real response.
type heldResponse struct {
	real       http.ResponseWriter
	header     http.Header
	sentHeader http.Header // The header as it was when the status was written.
	status     int
	body       bytes.Buffer
}

func holdResponse(real http.ResponseWriter) *heldResponse {
	return &heldResponse{real: real, header: real.Header().Clone()}
}

func (held *heldResponse) Header() http.Header { return held.header }

// WriteHeader drops an informational status, such as early hints, since the real one follows it.
func (held *heldResponse) WriteHeader(status int) {
	if held.status == 0 && status >= http.StatusOK {
		held.status = status
		held.sentHeader = held.header.Clone()
	}
}

func (held *heldResponse) Write(data []byte) (int, error) {
	held.WriteHeader(http.StatusOK)
	return held.body.Write(data)
}

func (held *heldResponse) Flush() { held.WriteHeader(http.StatusOK) }

func (held *heldResponse) SetReadDeadline(deadline time.Time) error {
	return http.NewResponseController(held.real).SetReadDeadline(deadline)
}

func (held *heldResponse) SetWriteDeadline(deadline time.Time) error {
	return http.NewResponseController(held.real).SetWriteDeadline(deadline)
}

// hasFailedInGRPC reads the status that gRPC puts into a trailer, or into the header of a response without a message.
func (held *heldResponse) hasFailedInGRPC() bool {
	code := cmp.Or(held.header.Get(http.TrailerPrefix+"Grpc-Status"), held.header.Get("Grpc-Status"))
	return strings.HasPrefix(held.sentHeader.Get("Content-Type"), "application/grpc") && code != "0"
}

func (held *heldResponse) release() {
	clear(held.real.Header())
	maps.Copy(held.real.Header(), held.sentHeader)
	held.real.WriteHeader(held.status)
	// A caller that has gone aborts its transaction by itself.
	_, _ = held.body.WriteTo(held.real)
	// What the handler has set since the status counts only as trailers.
	maps.Copy(held.real.Header(), held.header)
}
