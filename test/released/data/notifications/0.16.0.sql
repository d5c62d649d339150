CREATE SCHEMA nemcon;
CREATE TABLE nemcon.notifications (xact bigint, id bigint GENERATED ALWAYS AS IDENTITY,
  channel text NOT NULL, payload text NOT NULL, PRIMARY KEY (xact, id));
INSERT INTO nemcon.notifications (xact, channel, payload) VALUES (7, 'jobs', 'b'), (8, 'jobs', 'a'), (7, 'jobs', 'c');
