"""Messages and hooks, which follow local transactions and the decision."""
