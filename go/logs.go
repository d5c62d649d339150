package nemcon

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
)

// logKey names the id of a transaction in a log.
const logKey = "nemcon.transaction"

// ticketForm keeps a stranger's text, and a ticket's secret, out of logs.
var ticketForm = regexp.MustCompile(`^([\w.-]{1,100})~`)

// TransactionID returns the id of the transaction that ctx stems from, or "". An operator finds the transaction by it,
// so give it to your client, as in the response's header Nemcon-Transaction. Each run has another id.
func TransactionID(ctx context.Context) string {
	if current := scopeOf(ctx); current != nil && current.holder() != nil {
		return current.holder().caller.transaction
	}
	return ""
}

// LogHandler adds the attribute nemcon.transaction to each record whose context stems from a transaction.
//
//	slog.SetDefault(slog.New(nemcon.LogHandler(slog.NewJSONHandler(os.Stderr, nil))))
func LogHandler(next slog.Handler) slog.Handler { return logHandler{next} }

type logHandler struct{ slog.Handler }

func (h logHandler) Handle(ctx context.Context, record slog.Record) error {
	id := TransactionID(ctx)
	for attribute := range record.Attrs {
		if attribute.Key == logKey {
			id = ""
		}
	}
	if id != "" {
		record = record.Clone()
		record.AddAttrs(slog.String(logKey, id))
	}
	return h.Handler.Handle(ctx, record)
}

func (h logHandler) WithAttrs(all []slog.Attr) slog.Handler {
	return logHandler{h.Handler.WithAttrs(all)}
}

func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.Handler.WithGroup(name)} }

func transactionOfTicket(ticket string) string {
	if found := ticketForm.FindStringSubmatch(ticket); found != nil {
		return found[1]
	}
	return ""
}

// An origin is the request within which a transaction may begin, by which an operator finds that.
type origin struct {
	method, traceparent string
	address             *url.URL // It is nil outside a request.
}

func (o origin) addTo(header http.Header) {
	const mostCharacters = 255
	if o.address != nil {
		request := o.method + " " + o.address.EscapedPath()
		header.Set("Nemcon-Request", request[:min(len(request), mostCharacters)])
	}
	if o.traceparent != "" && len(o.traceparent) <= mostCharacters {
		header.Set("Traceparent", o.traceparent)
	}
}
