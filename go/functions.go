package nemcon

import (
	"context"
	"slices"
	"strings"
)

// These queries give the names of the functions that may write (docs/internals/packages.md#functions-that-may-write).
const (
	postgresFunctionsSQL = "SELECT lower(proname) FROM pg_proc " +
		"WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'"
	mySQLFunctionsSQL = "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'"
)

// writingFunctions returns those of the called functions that may write. A call may name its schema.
func (d *dialect) writingFunctions(ctx context.Context, real sender, calls []string) ([]string, error) {
	rows, err := real.QueryContext(ctx, d.functionsSQL)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var found []string
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, err
		}
		isIt := func(call string) bool { return strings.HasSuffix("."+strings.ToLower(call), "."+name) }
		if slices.ContainsFunc(calls, isIt) {
			found = append(found, name)
		}
	}
	return found, rows.Err()
}
