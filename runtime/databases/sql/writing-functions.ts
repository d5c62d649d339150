/**
 * Queries for the names of the functions that may write, in lower case (docs/internals/packages.md#functions-that-may-write).
 * MySQL does not hold a function to what it declares, so every stored one counts.
 */
export const WRITING_FUNCTIONS = {
  postgres: "SELECT lower(proname) FROM pg_proc WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'",
  mysql: "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'",
} as const;
