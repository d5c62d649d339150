package main

// XA by dtm's HTTP API. dtm's own Go client takes the same steps, but opens a new connection for each branch.

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"net/url"
	"os"
)

func callDtm(ctx context.Context, action, gid string, fields map[string]any) error {
	fields["gid"], fields["trans_type"] = gid, "xa"
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	return post(ctx, "http://"+os.Getenv("PEER")+"/api/dtmsvr/"+action, string(body))
}

// orderOnDtm answers after the second phase, as nemcon does.
func orderOnDtm(ctx context.Context, query url.Values) error {
	gid := rand.Text()
	query.Set("gid", gid)
	tell := func(action string) error { return callDtm(ctx, action, gid, map[string]any{"wait_result": true}) }
	if err := tell("prepare"); err != nil {
		return err
	}
	if err := order(ctx, query); err != nil {
		return errors.Join(err, tell("abort"))
	}
	return tell("submit")
}

func prepareOnDtm(ctx context.Context, query url.Values, cents int) error {
	gid, branch := query.Get("gid"), "01"
	if cents > 0 {
		branch = "02"
	}
	return prepareBranch(ctx, branchName(gid, branch), func(connection *sql.Conn) error {
		if _, err := connection.ExecContext(ctx, "INSERT INTO barrier VALUES ($1, $2) ON CONFLICT DO NOTHING", gid, branch); err != nil {
			return err
		}
		if err := runStatements(ctx, connection, query, cents); err != nil {
			return err
		}
		return callDtm(ctx, "registerBranch", gid, map[string]any{"branch_id": branch, "url": "http://" + listen + "/finish"})
	})
}

func finishOnDtm(ctx context.Context, query url.Values) error {
	return finishBranch(ctx, branchName(query.Get("gid"), query.Get("branch_id")), query.Get("op"))
}
