/** The settings that nemcon relies on in a session of PostgreSQL, whatever server, database, role or address say. */

/** For every session. All supported versions have them. */
export const REQUIRED_SETTINGS: Readonly<Record<string, string>> = {
  // A warning is the only sign that a wait for a synchronous standby was cancelled. This is the default level.
  client_min_messages: "notice",
  // Recovery reads errors, such as that a prepared transaction does not exist, and goes on in the same session.
  exit_on_error: "off",
};

/** For sessions without callers' statements. They hold a node's locks, so limits meant for applications must not end them. */
export const OWN_SESSION_SETTINGS: Readonly<Record<string, string>> = {
  idle_session_timeout: "0",
  idle_in_transaction_session_timeout: "0",
  transaction_timeout: "0",
};

/** Takes the names and the values as arrays, and skips the settings that the server's version lacks. */
export const SET_KNOWN = `SELECT set_config(name, value, false) FROM unnest($1::text[], $2::text[]) wanted (name, value)
  WHERE current_setting(name, true) IS NOT NULL`;
