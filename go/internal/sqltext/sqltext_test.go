package sqltext

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"
)

// The standard library reads no YAML, so test/suites/go/module.test.ts passes the contract's file as JSON.
func TestStatementsOfTheContract(t *testing.T) {
	given := os.Getenv("NEMCON_STATEMENTS")
	if given == "" {
		t.Skip("NEMCON_STATEMENTS is not set")
	}
	var cases []struct {
		SQL                              string
		Reads, Locks, Writes, Overwrites []string
	}
	if err := json.Unmarshal([]byte(given), &cases); err != nil || len(cases) == 0 {
		t.Fatal("no cases", err)
	}
	set := func(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
	for _, each := range cases {
		facts := Read(each.SQL)
		found := [][]string{set(facts.Reads), set(facts.Locks), set(facts.Writes), set(facts.Overwrites)}
		wanted := [][]string{set(each.Reads), set(each.Locks), set(each.Writes), set(each.Overwrites)}
		if !reflect.DeepEqual(found, wanted) {
			t.Errorf("%s: found %v, wanted %v", each.SQL, found, wanted)
		}
	}
}

func TestOnlyCodeEndsATransaction(t *testing.T) {
	for sql, wanted := range map[string]string{
		"SELECT 1; commit":                                           "COMMIT",
		`SELECT 'a\'; END`:                                           "END",
		"PREPARE TRANSACTION 'a'":                                    "PREPARE",
		"ROLLBACK WORK TO s":                                         "",
		`SELECT E'a\'; COMMIT', "; COMMIT"`:                          "",
		"SELECT $a$ $$; COMMIT $a$ /* /* */; COMMIT */":              "",
		"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END": "",
	} {
		if found := Read(sql).Control; found != wanted {
			t.Errorf("%s: found %q, wanted %q", sql, found, wanted)
		}
	}
}

func FuzzReadAcceptsAnyText(f *testing.F) {
	for _, sql := range []string{"UPDATE t SET", "UPDATE t SET a, = )", "SET LOCAL", "DO $", "'", `e'\`, "/*", "((", ";;"} {
		f.Add(sql)
	}
	f.Fuzz(func(_ *testing.T, sql string) { Read(sql) })
}

func FuzzReadOnMySQLAcceptsAnyText(f *testing.F) {
	for _, sql := range []string{"UPDATE t SET", "UPDATE IGNORE SET a = ?", "WITH a AS (TABLE b) UPDATE t SET a = 1 LIMIT 1",
		"SELECT (SELECT a FROM t) FROM u UNION (TABLE v)", "() FOR UPDATE OF a, b", "ROLLBACK TO", "/*!", "/*", "'\\", "`", "--", "))", ";;"} {
		f.Add(sql, "")
		f.Add(sql, "ANSI_QUOTES,NO_BACKSLASH_ESCAPES")
	}
	f.Fuzz(func(_ *testing.T, sql, sqlMode string) { MySQLIn(sqlMode).Read(sql) })
}
