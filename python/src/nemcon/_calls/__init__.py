"""Outgoing calls to the addresses in the option `services`, which carry tickets (docs/use/calls.md)."""
