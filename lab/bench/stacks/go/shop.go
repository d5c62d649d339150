// The application in Go. ../stack.ts says what it serves.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib"
	"nemcon.invalid/nemcon"
)

var (
	way    = os.Getenv("WAY")
	listen = "127.0.0.1:" + os.Getenv("PORT")
	db     = openPool(os.Getenv("DATABASE"))
	client = http.DefaultClient
)

type work func(ctx context.Context, query url.Values) error

type session interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

func main() {
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = 64
	var handler http.Handler = http.DefaultServeMux
	if way == "code" || way == "proxy" {
		db, client = nemcon.Enlist(db), nemcon.Calls
		handler = nemcon.Middleware(db)(handler)
	}
	switch way {
	case "code":
		route("/orders", orderInCode)
	case "peer":
		route("/orders", orderOnDtm)
		route("/finish", finishOnDtm)
	case "manual":
		route("/orders", orderManually)
		route("/finish", finishManually)
	default:
		route("/orders", order)
	}
	route("/stock", func(ctx context.Context, query url.Values) error { return book(ctx, query, 1) })
	log.Fatal(http.ListenAndServe(listen, handler))
}

func openPool(address string) *sql.DB {
	pool, err := sql.Open("pgx", address+"?sslmode=disable")
	if err != nil {
		log.Fatal(err)
	}
	pool.SetMaxOpenConns(32)
	pool.SetMaxIdleConns(32)
	return pool
}

func route(path string, run work) {
	http.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		if err := run(r.Context(), r.URL.Query()); err != nil {
			log.Print(err)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
}

func orderInCode(ctx context.Context, query url.Values) error {
	run := func(ctx context.Context) error { return order(ctx, query) }
	if query.Has("key") {
		return nemcon.Transact(ctx, db, run, nemcon.WithAttempts(100), nemcon.WithKey(query.Get("key")))
	}
	return nemcon.Transact(ctx, db, run, nemcon.WithAttempts(100))
}

func order(ctx context.Context, query url.Values) error {
	if err := book(ctx, query, -1); err != nil {
		return err
	}
	return errors.Join(callStock(ctx, query), plannedFailure(query))
}

func callStock(ctx context.Context, query url.Values) error {
	call := url.Values{"number": query["number"], "accounts": query["stock"], "gid": query["gid"]}
	return post(ctx, os.Getenv("STOCK")+"/stock?"+call.Encode(), "")
}

func plannedFailure(query url.Values) error {
	if query.Has("fails") {
		return errors.New("this order is meant to fail")
	}
	return nil
}

func book(ctx context.Context, query url.Values, cents int) error {
	switch way {
	case "peer":
		return prepareOnDtm(ctx, query, cents)
	case "manual":
		return prepareManually(ctx, query, cents, func() {})
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := runStatements(ctx, tx, query, cents); err != nil {
		return err
	}
	return tx.Commit()
}

func runStatements(ctx context.Context, s session, query url.Values, cents int) error {
	number, _ := strconv.Atoi(query.Get("number"))
	for text := range strings.SplitSeq(query.Get("accounts"), ",") {
		account, _ := strconv.Atoi(text)
		var balance int64
		if err := s.QueryRowContext(ctx, "SELECT balance FROM account WHERE id = $1", account).Scan(&balance); err != nil {
			return err
		}
		if _, err := s.ExecContext(ctx, "UPDATE account SET balance = balance + $1 WHERE id = $2", cents, account); err != nil {
			return err
		}
		if _, err := s.ExecContext(ctx, "INSERT INTO entry VALUES ($1, $2, $3)", number, account, cents); err != nil {
			return err
		}
	}
	return nil
}

func post(ctx context.Context, address, body string) error {
	request, err := http.NewRequestWithContext(ctx, "POST", address, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	said, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %d: %s", address, response.StatusCode, said)
	}
	return err
}
