"""The drivers and scenarios of the client libraries."""
