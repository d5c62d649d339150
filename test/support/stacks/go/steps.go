// A service with GORM and the module: `service URL PORT`.
// It knows the steps of test/suites/stacks/ and of test/contract/callers.ts.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	"nemcon.invalid/nemcon"
)

var (
	errRollback = errors.New("the step ROLLBACK ends a local transaction")
	errRaised   = errors.New("the handler has failed")
)

// An account is the answer to POST /transact.
type account struct {
	Runs   int             `json:"runs"`
	Hooks  string          `json:"hooks"`
	Ended  string          `json:"ended"`
	Detail string          `json:"detail"`
	Value  string          `json:"value"`
	given  context.Context // The one that Transact has got.
}

type accountKey struct{}

func call(ctx context.Context, method, target string) error {
	address, body, _ := strings.Cut(target, " ")
	request, _ := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	response, err := nemcon.Calls.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func runStep(tx *gorm.DB, response http.ResponseWriter, request *http.Request, step string) error {
	switch word, rest, _ := strings.Cut(step, " "); word {
	case "CALL":
		return call(request.Context(), http.MethodPost, rest)
	case "PUT":
		return call(request.Context(), http.MethodPut, rest)
	case "GET":
		return call(request.Context(), http.MethodGet, rest)
	case "FIRST":
		if request.Context().Value(accountKey{}).(*account).Runs == 1 {
			return runStep(tx, response, request, rest)
		}
	case "HOOKS":
		own := request.Context().Value(accountKey{}).(*account)
		nemcon.AfterCommit(request.Context(), func(context.Context) { own.Hooks += "committed;" })
		nemcon.OnAbort(request.Context(), func(context.Context) { own.Hooks += "aborted;" })
	case "INNER":
		return nemcon.Transact(request.Context(), nil, func(context.Context) error {
			return runStep(tx, response, request, rest)
		})
	case "OUTSIDE":
		return call(nemcon.Outside(request.Context()), http.MethodPost, strings.TrimPrefix(rest, "CALL "))
	case "UNKNOWN":
		return call(context.Background(), http.MethodPost, strings.TrimPrefix(rest, "CALL "))
	case "GIVEN":
		given := request.Context().Value(accountKey{}).(*account).given
		return runStep(tx.WithContext(given), response, request.WithContext(given), rest)
	case "GRPC":
		response.Header().Set("Content-Type", "application/grpc")
		response.WriteHeader(http.StatusOK)
		response.Header().Set(http.TrailerPrefix+"Grpc-Status", rest)
	case "STATUS":
		status, _ := strconv.Atoi(rest)
		response.WriteHeader(status)
	case "ANSWER":
		fmt.Fprint(response, rest)
	case "REFUSE":
		nemcon.SetRollbackOnly(request.Context())
		http.Redirect(response, request, "/shop", http.StatusFound)
	case "REDIRECT":
		http.Redirect(response, request, "/shop", http.StatusFound)
	case "FLUSH":
		response.(http.Flusher).Flush()
	case "RAISE":
		return errRaised
	case "PANIC":
		panic("the handler has a bug")
	case "HANG_UP":
		panic(http.ErrAbortHandler)
	case "DIE":
		if os.Remove(rest) == nil {
			syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	case "LATER":
		nemcon.AfterCommit(request.Context(), func(ctx context.Context) { tx.WithContext(ctx).Exec(rest) })
	case "TRY":
		runStep(tx, response, request, rest)
	case "ROW":
		var ignored any
		tx.Raw(rest).Row().Scan(&ignored)
	case "READ":
		var rows []map[string]any
		return tx.Table(rest).Find(&rows).Error
	default:
		return tx.Exec(step).Error
	}
	return nil
}

// runSteps runs the steps between BEGIN and ROLLBACK in a local transaction.
func runSteps(tx *gorm.DB, response http.ResponseWriter, request *http.Request, steps []string) error {
	for at, step := range steps {
		if step == "BEGIN" {
			end := slices.Index(steps, "ROLLBACK")
			err := tx.Transaction(func(nested *gorm.DB) error {
				return errors.Join(runSteps(nested, response, request, steps[at+1:end]), errRollback)
			})
			if !errors.Is(err, errRollback) {
				return err
			}
			return runSteps(tx, response, request, steps[end+1:])
		}
		if err := runStep(tx, response, request, step); err != nil {
			return err
		}
	}
	return nil
}

// handlerOn can't change a status that it has written, so an error after that is a panic.
func handlerOn(db *gorm.DB) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		var body struct{ Steps []string }
		err := json.NewDecoder(request.Body).Decode(&body)
		if err == nil {
			err = runSteps(db.WithContext(request.Context()), response, request, body.Steps)
		}
		if err != nil && response.Header().Get("Location") != "" {
			panic(err)
		}
		if err != nil {
			response.WriteHeader(http.StatusInternalServerError)
		}
	}
}

func transactOn(db *gorm.DB, enlisted *sql.DB) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		var body struct {
			Steps                                    []string
			Key, KeyAt, Fingerprint, Protocol, Value string
			TimeoutMs                                int
			Attempts                                 *int
			HasDatabase                              bool
		}
		json.NewDecoder(request.Body).Decode(&body)
		options := []nemcon.TransactOption{nemcon.WithTimeout(time.Duration(body.TimeoutMs) * time.Millisecond),
			nemcon.WithKeyAt(body.KeyAt), nemcon.WithFingerprint(body.Fingerprint), nemcon.WithProtocol(body.Protocol)}
		if body.Key != "" {
			options = append(options, nemcon.WithKey(body.Key))
		}
		if body.Attempts != nil {
			options = append(options, nemcon.WithAttempts(*body.Attempts))
		}
		database, own := enlisted, &account{Ended: "panicked"}
		if !body.HasDatabase {
			database = nil
		}
		defer func() {
			recover()
			json.NewEncoder(response).Encode(own)
		}()
		ctx := context.WithValue(request.Context(), accountKey{}, own)
		own.given = ctx
		value, err := nemcon.TransactValue(ctx, database, func(ctx context.Context) (string, error) {
			own.Runs++
			response.Header().Set("Nemcon-Transaction", nemcon.TransactionID(ctx))
			return body.Value, runSteps(db.WithContext(ctx), response, request.WithContext(ctx), body.Steps)
		}, options...)
		own.Ended, own.Value = "committed", value
		if failure, isOfNemcon := errors.AsType[*nemcon.Failure](err); isOfNemcon {
			own.Ended, own.Detail = failure.Reason, failure.Detail
		} else if err != nil {
			own.Ended = "own error"
		}
	}
}

func main() {
	driver, address := "pgx", os.Args[1]
	if parsed, _ := url.Parse(address); parsed.Scheme == "mysql" {
		driver, address = "mysql", parsed.User.String()+"@tcp("+parsed.Host+")"+parsed.Path+"?"+parsed.RawQuery
	}
	pool, unopened := sql.Open(driver, address)
	pool.SetMaxIdleConns(10)
	var options []nemcon.Option
	if os.Getenv("NEMCON_ONESNAPSHOT") != "" {
		options = append(options, nemcon.WithOneSnapshot())
	}
	enlisted := nemcon.Enlist(pool, options...)
	dialect := postgres.New(postgres.Config{Conn: enlisted})
	if driver == "mysql" {
		dialect = mysql.New(mysql.Config{Conn: enlisted})
	}
	db, err := gorm.Open(dialect, &gorm.Config{Logger: logger.Discard})
	listener, refused := net.Listen("tcp", "127.0.0.1:"+os.Args[2])
	if err = errors.Join(unopened, err, refused); err != nil {
		panic(err)
	}
	fmt.Println(os.Args[2])
	routes := http.NewServeMux()
	routes.Handle("/", handlerOn(db))
	routes.Handle("/transact", transactOn(db, enlisted))
	routes.Handle("/drawn", drawnOn(driver, address, pool, enlisted, db))
	panic(http.Serve(listener, nemcon.Middleware(enlisted)(routes)))
}
