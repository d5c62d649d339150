CREATE TABLE orders (
  id INTEGER PRIMARY KEY,
  customer TEXT NOT NULL,
  item TEXT NOT NULL,
  quantity INTEGER NOT NULL,
  amount INTEGER NOT NULL
);

-- Without a unique name, so that a sign-up which lost the name and stayed here would show.
CREATE TABLE customers (name TEXT NOT NULL, email TEXT NOT NULL);
