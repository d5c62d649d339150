"""Handles the messages of a topic, by the rules of docs/use/messaging.md."""
