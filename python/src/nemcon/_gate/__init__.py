"""Admission under load, by the rules of orm/enlist/gate (docs/use/calls.md#load)."""
