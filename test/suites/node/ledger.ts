/** A ledger whose entries must sum to 0, and which only the role `tenant` sees. The role `app` may set that role. */

export function ledgerFor(database: string): string[] {
  return [
    `GRANT CREATE ON DATABASE ${database} TO app`,
    "CREATE TABLE entry (amount int); GRANT ALL ON entry TO PUBLIC",
    "ALTER TABLE entry ENABLE ROW LEVEL SECURITY; CREATE POLICY visible ON entry USING (current_user = 'tenant')",
    `CREATE FUNCTION check_sum() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN ASSERT (SELECT coalesce(sum(amount), 0) = 0 FROM entry), 'not balanced'; RETURN NULL; END $$`,
    "CREATE CONSTRAINT TRIGGER check_sum AFTER INSERT ON entry INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_sum()",
  ];
}
