package main

// Manual two-phase commit, with the steps of ../../production/manual.ts.

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"os"
	"strconv"
	"sync"
)

var store = openPool(os.Getenv("STORE"))

func orderManually(ctx context.Context, query url.Values) error {
	var calls sync.WaitGroup
	ofCall := errors.New("the stock service was not called")
	ofOwn := prepareManually(ctx, query, -1, func() { calls.Go(func() { ofCall = callStock(ctx, query) }) })
	calls.Wait()
	err := errors.Join(ofOwn, ofCall, plannedFailure(query))
	finish := url.Values{"number": query["number"], "op": {"rollback"}}
	if err == nil {
		number, _ := strconv.Atoi(query.Get("number"))
		if _, err := store.ExecContext(ctx, "INSERT INTO decision VALUES ($1)", number); err != nil {
			return err
		}
		finish.Set("op", "commit")
	}
	if ofCall == nil {
		calls.Go(func() { ofCall = post(ctx, os.Getenv("STOCK")+"/finish?"+finish.Encode(), "") })
	}
	if ofOwn == nil {
		ofOwn = finishManually(ctx, finish)
	}
	calls.Wait()
	return errors.Join(err, ofOwn, ofCall)
}

func prepareManually(ctx context.Context, query url.Values, cents int, afterWork func()) error {
	return prepareBranch(ctx, branchName("shop", query.Get("number")), func(connection *sql.Conn) error {
		err := runStatements(ctx, connection, query, cents)
		if err == nil {
			afterWork()
		}
		return err
	})
}

func finishManually(ctx context.Context, query url.Values) error {
	return finishBranch(ctx, branchName("shop", query.Get("number")), query.Get("op"))
}
