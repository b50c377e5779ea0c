"""The set-up that the Python suites share. It needs only the standard library.

Each suite has a symbolic link to this directory, so its scripts run without a PYTHONPATH. The checker in tests/stops
has none, because it must not share a mistake with the other tests.
"""
