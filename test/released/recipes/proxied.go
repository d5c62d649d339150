package main

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
	"gorm.io/gorm"
)

// Handle runs a handler in its request's transaction, and answers once that is prepared. It needs joined.go.
// Its first call adds a plugin to db, so call it while the service starts.
func Handle(db *gorm.DB, handler func(*gorm.DB, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	watcher := watcherOf(db)
	return func(response http.ResponseWriter, request *http.Request) {
		held := &heldResponse{header: http.Header{}}
		current := heldExchange{request: request, response: response, held: held}
		current.handle = func(tx *gorm.DB) error {
			return handler(tx, held, request.WithContext(tx.Statement.Context))
		}
		switch {
		case request.Header.Get("Nemcon-Ticket") != "":
			current.serveJoined(db, watcher)
		case hasBypassedProxy(request):
			current.answerFailure("INVALID_REQUEST "+errBypassedProxy.Error(), errBypassedProxy)
		default:
			current.servePlain(db)
		}
	}
}

// hasBypassedProxy is for a request without a ticket. A call of a transaction gets one from the caller's proxy.
func hasBypassedProxy(request *http.Request) bool {
	switch request.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return false
	}
	return transactionContext.MatchString(request.Header.Get("Nemcon-Context"))
}

// SetRollbackOnly aborts the transaction of the request that ctx stems from, with the work of all services that it
// has called. The client still gets the handler's response, such as a redirect. Without a ticket it does nothing.
func SetRollbackOnly(ctx context.Context) {
	if part, isJoined := ctx.Value(partKey{}).(*joinedPart); isJoined {
		part.isRollbackOnly.Store(true)
	}
}

// Outside marks work whose calls belong to no transaction, such as a background job.
func Outside(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, noTransaction)
}

// Calls is the client for the sidecar's --call ports. The sidecar refuses a call whose context is neither
// that of a request nor from Outside.
var Calls = &http.Client{Transport: withContext{}}

type (
	contextKey struct{}
	partKey    struct{}
)

// These values of Nemcon-Context name no request. The sidecar refuses a call with the second.
const (
	noTransaction = "none"
	unproxied     = "unproxied"
)

var (
	errStatus       = errors.New("the handler has answered with a 5xx status")
	errRollbackOnly = errors.New("the handler has called SetRollbackOnly")

	errBypassedProxy = errors.New("this call is made within a transaction, and has no ticket, so it would commit " +
		"alone: send it to a --call port of the caller's sidecar, or give it the context none")
	transactionContext = regexp.MustCompile("^([0-9a-f]{32}|unproxied)$")
)

// A heldExchange is a request with its response. The handler writes to the held one.
type heldExchange struct {
	request  *http.Request
	response http.ResponseWriter
	held     *heldResponse
	handle   func(*gorm.DB) error
}

// servePlain runs a request without a ticket in an ordinary transaction.
func (e heldExchange) servePlain(db *gorm.DB) {
	err := Joined(db.WithContext(e.contextOr(noTransaction)), "", func(tx *gorm.DB) error {
		if err := e.handle(tx); err != nil || e.held.status < 500 {
			return err
		}
		return errStatus
	})
	switch {
	case err == nil || errors.Is(err, errStatus):
		e.held.sendTo(e.response)
	case isConflict(err):
		e.answerFailure("CONFLICT", err)
	default:
		e.answerFailure("", err)
	}
}

func (e heldExchange) serveJoined(db *gorm.DB, watcher *statementWatcher) {
	part := &joinedPart{callsAtSavepoint: map[string]int{}}
	ctx := context.WithValue(e.contextOr(unproxied), partKey{}, part)
	var handlerErr error
	err := Joined(db.WithContext(ctx), e.request.Header.Get("Nemcon-Ticket"), func(tx *gorm.DB) error {
		connection := tx.Statement.ConnPool
		watcher.parts.Store(connection, part)
		defer watcher.parts.Delete(connection)
		handlerErr = recovering(e.handle, tx)
		if handlerErr != nil {
			return handlerErr
		}
		return part.checkBeforePrepare(e.held.status)
	})
	switch {
	case err == nil || errors.Is(err, errStatus):
		e.held.sendTo(e.response)
	case errors.Is(err, errRollbackOnly):
		e.held.header.Set("Nemcon-Rollback", "always")
		e.held.sendTo(e.response)
	default:
		if handlerErr == nil {
			part.noteDatabaseError(err)
		}
		e.answerFailure(part.failureFor(err), err)
	}
}

// contextOr returns the request's context, with its Nemcon-Context or else the fallback.
func (e heldExchange) contextOr(fallback string) context.Context {
	name := e.request.Header.Get("Nemcon-Context")
	if name == "" {
		name = fallback
	}
	return context.WithValue(e.request.Context(), contextKey{}, name)
}

func (e heldExchange) answerFailure(failure string, cause error) {
	if !strings.HasPrefix(failure, "CONFLICT") {
		log.Printf("%s %q is rolled back: %v", e.request.Method, e.request.URL.Path, cause)
	}
	if failure != "" {
		e.response.Header().Set("Nemcon-Failure", failure)
	}
	e.response.WriteHeader(http.StatusInternalServerError)
}

// A joinedPart is the work of a request with a ticket. Its first failure ends all of it, whatever the handler answers.
type joinedPart struct {
	isRollbackOnly atomic.Bool

	mutex                   sync.Mutex
	failure                 string // A value for the header Nemcon-Failure.
	calls                   int
	callsAtSavepoint        map[string]int
	hasRolledBackAroundCall bool
}

// recovering turns a panic into an error, since net/http would close the connection without an answer.
// A handler asks for just that by http.ErrAbortHandler.
func recovering(handle func(*gorm.DB) error, tx *gorm.DB) (err error) {
	defer func() {
		cause := recover()
		if cause == http.ErrAbortHandler {
			panic(cause)
		}
		if cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	return handle(tx)
}

func (part *joinedPart) checkBeforePrepare(status int) error {
	part.mutex.Lock()
	defer part.mutex.Unlock()
	switch {
	case part.failure != "":
		return errors.New(part.failure)
	case part.isRollbackOnly.Load():
		return errRollbackOnly
	case status >= 500:
		return errStatus
	case status < 400 && part.hasRolledBackAroundCall:
		part.failure = "INVALID_REQUEST A local rollback can't undo a call to a service. " +
			"Call SetRollbackOnly, or answer with a status of 400 or more."
		return errors.New(part.failure)
	}
	return nil
}

func (part *joinedPart) fail(failure string) {
	part.mutex.Lock()
	defer part.mutex.Unlock()
	if part.failure == "" {
		part.failure = failure
	}
}

// failureFor returns the part's first failure, or else a text for err without the application's data.
func (part *joinedPart) failureFor(err error) string {
	var refused *pgconn.PgError
	switch {
	case isConflict(err):
		part.fail("CONFLICT")
	case !errors.As(err, &refused):
		part.fail("OPERATION_FAILED The request has failed.")
	case refused.Code == "NC004":
		part.fail("INVALID_REQUEST " + refused.Message)
	case strings.HasPrefix(refused.Code, "NC"):
		part.fail("TICKET_REFUSED " + refused.Message)
	default:
		part.fail("OPERATION_FAILED The request failed with " + refused.Code + ".")
	}
	part.mutex.Lock()
	defer part.mutex.Unlock()
	return part.failure
}

// noteDatabaseError fails the part for the errors that a handler must not turn into an answer of its own.
func (part *joinedPart) noteDatabaseError(err error) {
	switch {
	case isConflict(err):
		part.fail("CONFLICT")
	case isStalePlan(err):
		part.fail("CONFLICT A table has changed since a statement was prepared.")
	case isOutage(err):
		part.fail("RESOURCE_FAILED The request has no connection to its database.")
	}
}

func (part *joinedPart) noteCall() {
	part.mutex.Lock()
	defer part.mutex.Unlock()
	part.calls++
}

// noteSavepoints follows the statements by which GORM begins and rolls back a nested transaction.
func (part *joinedPart) noteSavepoints(text string) {
	words := strings.Fields(strings.ToLower(strings.TrimRight(text, "; \n")))
	if len(words) < 2 {
		return
	}
	command, name := words[0], words[len(words)-1]
	part.mutex.Lock()
	defer part.mutex.Unlock()
	switch command {
	case "savepoint":
		part.callsAtSavepoint[name] = part.calls
	case "rollback":
		if part.calls > part.callsAtSavepoint[name] {
			part.hasRolledBackAroundCall = true
		}
	}
}

func isConflict(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && (refused.Code == "40001" || refused.Code == "40P01")
}

// isStalePlan reports whether a prepared statement would return other columns than before.
func isStalePlan(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "0A000" && refused.Routine == "RevalidateCachedQuery"
}

// isOutage takes only errors of the database, since a failed call has some of the same types.
func isOutage(err error) bool {
	var (
		unconnected *pgconn.ConnectError
		broken      *net.OpError
		refused     *pgconn.PgError
	)
	switch {
	case errors.As(err, &unconnected), errors.As(err, &broken):
		return true
	case errors.As(err, &refused):
		return strings.HasPrefix(refused.Code, "08") || strings.HasPrefix(refused.Code, "57P0")
	}
	return errors.Is(err, driver.ErrBadConn) || errors.Is(err, io.ErrUnexpectedEOF)
}

// A statementWatcher is the plugin of GORM that shows each statement of a joined transaction to its part.
type statementWatcher struct {
	parts      sync.Map // From the transaction's gorm.ConnPool to its *joinedPart.
	stalePlans atomic.Int32
}

var watcherMutex sync.Mutex

func watcherOf(db *gorm.DB) *statementWatcher {
	watcherMutex.Lock()
	defer watcherMutex.Unlock()
	watcher := &statementWatcher{}
	if earlier, isInstalled := db.Plugins[watcher.Name()].(*statementWatcher); isInstalled {
		return earlier
	}
	if err := db.Use(watcher); err != nil {
		panic(err)
	}
	return watcher
}

func (*statementWatcher) Name() string { return "nemcon" }

func (watcher *statementWatcher) Initialize(db *gorm.DB) error {
	type processor interface {
		Get(name string) func(*gorm.DB)
		Replace(name string, callback func(*gorm.DB)) error
	}
	callbacks := db.Callback()
	for name, each := range map[string]processor{
		"gorm:create": callbacks.Create(),
		"gorm:query":  callbacks.Query(),
		"gorm:update": callbacks.Update(),
		"gorm:delete": callbacks.Delete(),
		"gorm:row":    callbacks.Row(),
		"gorm:raw":    callbacks.Raw(),
	} {
		if err := each.Replace(name, watcher.watching(each.Get(name))); err != nil {
			return err
		}
	}
	return nil
}

func (watcher *statementWatcher) watching(send func(*gorm.DB)) func(*gorm.DB) {
	return func(db *gorm.DB) {
		connection := db.Statement.ConnPool
		part := watcher.partOn(connection)
		if part == nil || db.Error != nil {
			send(db)
			return
		}
		watched := watchedConnection{ConnPool: connection, watcher: watcher, part: part}
		db.Statement.ConnPool = watched
		defer func() { db.Statement.ConnPool = connection }()
		send(db)
		watched.noteError(db.Error)
	}
}

func (watcher *statementWatcher) partOn(connection gorm.ConnPool) *joinedPart {
	if _, isTransaction := connection.(gorm.TxCommitter); !isTransaction {
		return nil
	}
	found, _ := watcher.parts.Load(connection)
	part, _ := found.(*joinedPart)
	return part
}

// A watchedConnection sends one statement of a part.
type watchedConnection struct {
	gorm.ConnPool
	watcher *statementWatcher
	part    *joinedPart
}

func (c watchedConnection) ExecContext(ctx context.Context, text string, values ...any) (sql.Result, error) {
	c.part.noteSavepoints(text)
	return c.ConnPool.ExecContext(ctx, c.withFreshPlan(text), values...)
}

func (c watchedConnection) QueryContext(ctx context.Context, text string, values ...any) (*sql.Rows, error) {
	return c.ConnPool.QueryContext(ctx, c.withFreshPlan(text), values...)
}

// QueryRowContext notes the row's error, which GORM does not see.
func (c watchedConnection) QueryRowContext(ctx context.Context, text string, values ...any) *sql.Row {
	row := c.ConnPool.QueryRowContext(ctx, c.withFreshPlan(text), values...)
	c.noteError(row.Err())
	return row
}

func (c watchedConnection) noteError(err error) {
	if isStalePlan(err) {
		c.watcher.stalePlans.Add(1)
	}
	c.part.noteDatabaseError(err)
}

// withFreshPlan indents a statement. The driver keeps prepared statements by their text, on each connection. After
// one has become stale, the new text makes all connections prepare it again, so that a rerun succeeds on any of them.
func (c watchedConnection) withFreshPlan(text string) string {
	return strings.Repeat(" ", int(c.watcher.stalePlans.Load())) + text
}

// A heldResponse keeps all that a handler writes, so that a failure of its transaction can still replace it.
type heldResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (held *heldResponse) Header() http.Header { return held.header }

// WriteHeader drops an informational status, such as early hints, since the real one follows it.
func (held *heldResponse) WriteHeader(status int) {
	if held.status == 0 && status >= 200 {
		held.status = status
	}
}

func (held *heldResponse) Write(data []byte) (int, error) {
	held.WriteHeader(http.StatusOK)
	return held.body.Write(data)
}

func (held *heldResponse) Flush() { held.WriteHeader(http.StatusOK) }

func (held *heldResponse) sendTo(response http.ResponseWriter) {
	held.WriteHeader(http.StatusOK)
	maps.Copy(response.Header(), held.header)
	response.WriteHeader(held.status)
	held.body.WriteTo(response)
}

type withContext struct{}

func (withContext) RoundTrip(call *http.Request) (*http.Response, error) {
	ctx := call.Context()
	name, isKnown := ctx.Value(contextKey{}).(string)
	if isKnown {
		call = call.Clone(ctx)
		call.Header.Set("Nemcon-Context", name)
	}
	part, isJoined := ctx.Value(partKey{}).(*joinedPart)
	if !isJoined || name == noTransaction {
		return http.DefaultTransport.RoundTrip(call)
	}
	if call.Method != http.MethodGet && call.Method != http.MethodHead {
		part.noteCall()
	}
	response, err := http.DefaultTransport.RoundTrip(call)
	// A refused call fails the request, even if the handler ignores the response.
	if err == nil && response.Header.Get("Nemcon-Failure") != "" {
		part.fail(response.Header.Get("Nemcon-Failure"))
	}
	return response, err
}
