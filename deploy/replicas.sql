-- The databases of compose.replicas.yaml, for psql.
CREATE DATABASE journal;
CREATE DATABASE orders;
\connect orders
CREATE TABLE orders (id uuid PRIMARY KEY);
