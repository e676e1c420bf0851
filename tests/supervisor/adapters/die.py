"""Ends like an adapter in Python that has a bug."""

raise ValueError("no such table")
