"""The transactions that a service begins itself."""
