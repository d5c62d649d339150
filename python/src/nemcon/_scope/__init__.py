"""One request or run, with its parts and loans."""
