package nemcon

import (
	"cmp"
	"database/sql"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"regexp"
	"runtime/debug"
	"strconv"
)

const (
	ticketHeader      = "Nemcon-Ticket"
	contextHeader     = "Nemcon-Context"
	failureHeader     = "Nemcon-Failure"
	rollbackHeader    = "Nemcon-Rollback"
	libraryHeader     = "Nemcon-Library"
	connectionsHeader = "Nemcon-Connections"
	callHeader        = "Nemcon-Call"
	acceptHeader      = "Nemcon-Accept"
)

// probeTicket is malformed. A caller learns from its refusal that the service joins.
const probeTicket = "probe"

var transactionContext = regexp.MustCompile("^([0-9a-f]{32}|" + unproxied + "|" + readOnly + ")$")

// hidesStatus matches the protocols whose status is in the body.
var hidesStatus = regexp.MustCompile(`(?i)^application/(grpc-web|connect\+)`)

// Middleware runs each request that has a ticket in one transaction of db, and holds its response back until that
// transaction is prepared. A status of 500 or more, a panic, or a caller that disconnects rolls it back. A [Failure]
// replaces the response by a 500.
//
// A request without a ticket only gets a context that db and [Calls] accept. If it has come from within a transaction,
// its writes are refused. So is a write that does not say where it has come from, unless [Config] opens its route.
// Middleware panics unless db is from [Enlist].
func Middleware(db *sql.DB) func(http.Handler) http.Handler {
	target := databaseOf(db)
	return func(next http.Handler) http.Handler { return middleware{target, next} }
}

type middleware struct {
	db   *database
	next http.Handler
}

func (m middleware) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	name := request.Header.Get(contextHeader)
	switch {
	case partOf(request.Context()) != nil:
		// A router around this one has the middleware too.
		m.next.ServeHTTP(response, request)
	case request.Header.Get(ticketHeader) != "":
		m.serveJoined(response, request)
	case transactionContext.MatchString(name):
		serveReadOnly(m.next, response, request)
	case m.db.isUnmarkedWrite(request):
		refuseUnmarked(response, request)
	default:
		from := origin{request.Method, request.Header.Get("Traceparent"), request.URL}
		ctx := withScope(request.Context(), &scope{context: cmp.Or(name, noTransaction), origin: from})
		m.next.ServeHTTP(response, request.WithContext(ctx))
	}
}

func (m middleware) serveJoined(response http.ResponseWriter, request *http.Request) {
	response.Header().Set(libraryHeader, "nemcon-go/"+Version)
	response.Header().Set(connectionsHeader, strconv.Itoa(cmp.Or(m.db.pool.Stats().MaxOpenConnections, math.MaxInt32)))
	if request.Header.Get(ticketHeader) == probeTicket {
		response.Header().Set(failureHeader, "TICKET_REFUSED This is no ticket.")
		response.WriteHeader(http.StatusBadRequest)
		return
	}
	if hidesStatus.MatchString(request.Header.Get("Content-Type")) {
		answerFailure(response, request, refusal("The status of gRPC-Web or a stream of Connect can't be read by this "+
			"middleware, so a failure would commit. Use gRPC, or unary calls of Connect's own protocol."))
		return
	}
	ticket := request.Header.Get(ticketHeader)
	joined, failure := join(request.Context(), m.db, ticket, joiningRun(ticket, request.Header.Get(callHeader)))
	if failure != nil {
		answerFailure(response, request, failure)
		return
	}
	held := holdResponse(response)
	ctx, end := withPart(request.Context(), scopeOfJoined(request, joined))
	defer end()
	m.runPart(joined, held, request.WithContext(ctx))
	outcome := joined.outcome()
	if outcome.isRollbackOnly {
		held.sentHeader.Set(rollbackHeader, "always")
	}
	own := reported(held.status, held.sentHeader)
	own.Accept = request.Header.Get(acceptHeader)
	ending, ofCalls := joined.caller.leave(joined, "", own)
	if outcome.failure != nil || (ofCalls != nil && !ending.IsOwn) {
		answerFailure(response, request, cmp.Or(outcome.failure, ofCalls))
		return
	}
	if ofCalls != nil {
		held.sentHeader.Set(failureHeader, ofCalls.header())
	}
	held.release()
}

func scopeOfJoined(request *http.Request, joined *part) *scope {
	name := request.Header.Get(contextHeader)
	if name == "" || name == noTransaction {
		name = unproxied
	}
	return &scope{context: name, part: joined}
}

func (m middleware) runPart(joined *part, held *heldResponse, request *http.Request) {
	defer joined.close()
	defer failOnPanic(joined)
	m.next.ServeHTTP(held, request)
	held.WriteHeader(http.StatusOK)
	if held.hasFailedInGRPC() {
		joined.setRollbackOnly()
	}
	hidesFailure := held.status < http.StatusBadRequest && hasGraphQLErrors(held.body.Bytes())
	if hidesFailure {
		held.sentHeader.Set(rollbackHeader, "after-call")
	}
	if held.status < http.StatusInternalServerError {
		joined.finish(held.status < http.StatusBadRequest && !hidesFailure)
	}
}

// failOnPanic has a panic answered, since net/http would close the connection, which invites a repeat. A handler asks
// for just that by http.ErrAbortHandler.
func failOnPanic(joined *part) {
	cause := recover()
	if cause == http.ErrAbortHandler {
		panic(cause)
	}
	if cause != nil {
		stack := fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		joined.fail(&Failure{Reason: "OPERATION_FAILED", Detail: "The handler has panicked.", cause: stack})
	}
}

func answerFailure(response http.ResponseWriter, request *http.Request, failure *Failure) {
	if failure.Reason != "CONFLICT" {
		slog.ErrorContext(request.Context(), "nemcon: a request is rolled back",
			logKey, transactionOfTicket(request.Header.Get(ticketHeader)), "method", request.Method,
			"path", request.URL.Path, "reason", failure.Reason, "detail", failure.Detail, "cause", failure.cause)
	}
	response.Header().Set(failureHeader, failure.header())
	if failure.isUnknownTicket {
		response.WriteHeader(http.StatusBadRequest)
	} else {
		response.WriteHeader(http.StatusInternalServerError)
	}
}
