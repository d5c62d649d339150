-- The databases and tables of the two services, for psql.
CREATE DATABASE journal;
CREATE DATABASE orders;
CREATE DATABASE stock;
\connect orders
CREATE TABLE orders (id text PRIMARY KEY, item text, count integer);
\connect stock
CREATE TABLE stock (item text PRIMARY KEY, free integer CHECK (free >= 0));
INSERT INTO stock VALUES ('lamp', 100);
