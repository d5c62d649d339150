// The programs of test/contract/drawn-programs.ts.

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"gorm.io/gorm"
	"nemcon.invalid/nemcon"
)

type program struct {
	Call, Task, Connection, Result, Ending string
	First, Second, URL, Body, Key          string

	db, secondDB *sql.DB
	orm          *gorm.DB
	runs         int
}

type item struct{ Name string }

type receipt struct {
	ID     int64
	Placed time.Time
	Items  []item
}

var ownClient = &http.Client{Transport: nemcon.Transport(http.DefaultTransport), Timeout: time.Hour}

func insertion(name string) string { return "INSERT INTO item VALUES ('" + name + "')" }

func (p *program) call(ctx context.Context) (err error) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, p.URL, strings.NewReader(p.Body))
	var response *http.Response
	switch p.Call {
	case "Calls":
		response, err = nemcon.Calls.Do(request)
	case "a client with Transport":
		response, err = ownClient.Do(request)
	case "Calls without a context":
		response, err = nemcon.Calls.Post(p.URL, "application/json", request.Body)
	case "DefaultClient":
		response, err = http.DefaultClient.Do(request)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return errors.New(string(text))
	}
	return err
}

func (p *program) write(ctx context.Context) (err error) {
	switch p.Connection {
	case "the pool":
		_, err = p.db.ExecContext(ctx, insertion(p.Second))
	case "a local transaction":
		tx, err := p.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.Exec(insertion(p.Second)); err != nil {
			return err
		}
		return tx.Commit()
	case "GORM":
		err = p.orm.WithContext(ctx).Table("item").Create(&item{p.Second}).Error
	case "no context":
		_, err = p.db.Exec(insertion(p.Second))
	case "a second pool":
		_, err = p.secondDB.ExecContext(ctx, insertion(p.Second))
	}
	return err
}

func (p *program) task(ctx context.Context) error {
	switch p.Task {
	case "none":
		return errors.Join(p.write(ctx), p.call(ctx))
	case "goroutines":
		var group sync.WaitGroup
		var ofWrite, ofCall error
		group.Go(func() { ofWrite = p.write(ctx) })
		group.Go(func() { ofCall = p.call(ctx) })
		group.Wait()
		return errors.Join(ofWrite, ofCall)
	case "errgroup":
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return p.write(ctx) })
		group.Go(func() error { return p.call(ctx) })
		return group.Wait()
	}
	return nil
}

func (p *program) work(ctx context.Context) error {
	p.runs++
	if _, err := p.db.ExecContext(ctx, insertion(p.First)); err != nil {
		return err
	}
	if err := p.task(ctx); err != nil {
		return err
	}
	switch p.Ending {
	case "throw":
		return errors.New("the order has failed")
	case "rollback-only":
		nemcon.SetRollbackOnly(ctx)
	}
	return nil
}

// returning runs the program with that result, and describes what its caller gets.
func returning[T any](ctx context.Context, p *program, result T) (string, error) {
	if p.Key == "" {
		return "", p.work(ctx)
	}
	work := func(ctx context.Context) (T, error) { return result, p.work(ctx) }
	value, err := nemcon.TransactValue(ctx, p.db, work, nemcon.WithKey(p.Key), nemcon.WithTimeout(200*time.Second))
	return fmt.Sprintf("%#v", value), err
}

func drawnOn(driver, address string, pool, enlisted *sql.DB, orm *gorm.DB) http.HandlerFunc {
	secondPool, _ := sql.Open(driver, address)
	secondDB := sync.OnceValue(func() *sql.DB { return nemcon.Enlist(secondPool) })
	return func(response http.ResponseWriter, request *http.Request) {
		p := &program{db: enlisted, secondDB: secondDB(), orm: orm}
		json.NewDecoder(request.Body).Decode(p)
		if p.Key == "" {
			// An enlisted pool refuses a statement without a context even outside a transaction.
			p.db = pool
		}
		own := account{Ended: "returned"}
		var err error
		switch p.Result {
		case "a struct":
			own.Value, err = returning(request.Context(), p, receipt{1<<53 + 1, time.Now().UTC(), []item{{p.Second}}})
		case "a map of any":
			own.Value, err = returning(request.Context(), p, map[string]any{"id": 7, "name": p.Second})
		}
		if failure, isOfNemcon := errors.AsType[*nemcon.Failure](err); isOfNemcon {
			own.Ended, own.Detail = failure.Reason, failure.Detail
		} else if err != nil {
			own.Ended, own.Detail = "own error", err.Error()
		}
		own.Runs = p.runs
		json.NewEncoder(response).Encode(own)
	}
}
