/** Advice that several messages share. */

/** Follows each advice to raise max_prepared_transactions or max_connections. */
export const STANDBYS_FIRST = "Change and restart PostgreSQL's standbys first: one with a lower value stops replaying.";
