"""The route of a shared ticket: statements run in the participant's session (docs/internals/enlist.md)."""
