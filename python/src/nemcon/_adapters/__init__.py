"""The service's object, and what each ORM needs."""
