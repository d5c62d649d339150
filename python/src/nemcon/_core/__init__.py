"""The context of the running code, and what all other folders share."""
