"""The middleware, for tickets and for keys."""
