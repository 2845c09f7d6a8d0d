"""The tests of whole programs. tests.lib is their shared harness, and tests/python runs them."""
