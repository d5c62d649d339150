/** The tables of shared journals. A participant's database may have them too, so its advice on publications needs them. */

export const LOG_TABLES = `
  CREATE TABLE IF NOT EXISTS nemcon.names (cluster text, name text, PRIMARY KEY (cluster, name));
  CREATE TABLE IF NOT EXISTS nemcon.log (cluster text, name text, sequence bigint, holder text NOT NULL,
    base bigint NOT NULL, role text NOT NULL, node text NOT NULL, address text NOT NULL, zone text NOT NULL,
    state text NOT NULL, body bytea NOT NULL, PRIMARY KEY (cluster, name, sequence));
  ALTER TABLE nemcon.log ALTER body SET STORAGE EXTERNAL`;
