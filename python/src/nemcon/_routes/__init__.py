"""Take a part's statements to its database."""
