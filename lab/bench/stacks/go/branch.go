package main

// The prepared transactions of the two ways that do two-phase commit without nemcon.

import (
	"context"
	"database/sql"
	"os"
	"strings"
)

// endings is a pool of its own, since the connections for work may all wait for a branch's locks.
var endings = openPool(os.Getenv("DATABASE"))

func branchName(transaction, branch string) string {
	return "'" + strings.ReplaceAll(transaction+"-"+branch, "'", "''") + "'"
}

func prepareBranch(ctx context.Context, name string, run func(*sql.Conn) error) error {
	connection, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer connection.Close()
	if _, err = connection.ExecContext(ctx, "BEGIN"); err != nil {
		return err
	}
	if err = run(connection); err != nil {
		connection.ExecContext(context.WithoutCancel(ctx), "ROLLBACK")
		return err
	}
	_, err = connection.ExecContext(ctx, "PREPARE TRANSACTION "+name)
	return err
}

func finishBranch(ctx context.Context, name, op string) error {
	verb := "ROLLBACK"
	if op == "commit" {
		verb = "COMMIT"
	}
	_, err := endings.ExecContext(ctx, verb+" PREPARED "+name)
	return err
}
