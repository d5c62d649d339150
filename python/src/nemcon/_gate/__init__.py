"""Admission under load, by the rules of node/enlist/gate (docs/use/calls.md#load)."""
