"""Separates the cases of a script that need a program built with Go, such as etcd 3.7, from those that do not.

tests/run starts such a script of the default stage twice: without these cases as NAME, and with only these as NAME-go in a later
stage. Started in any other way, a script runs all of its cases.
"""

import os
import unittest
from collections.abc import Sequence

VARIABLE = "GATEHOUSE_GO_CASES"
ONLY, NONE = "only", "none"


def needs_go[Marked](test: Marked) -> Marked:
    """Marks a test method, or a class with all of its methods."""
    test.needs_go = True  # type: ignore[attr-defined]
    return test


class Loader(unittest.TestLoader):
    def getTestCaseNames(self, testCaseClass: type[unittest.TestCase]) -> Sequence[str]:
        names, wanted = super().getTestCaseNames(testCaseClass), os.environ.get(VARIABLE)
        if wanted is None:
            return names
        return [name for name in names
                if (hasattr(testCaseClass, "needs_go") or hasattr(getattr(testCaseClass, name), "needs_go")) == (wanted == ONLY)]
