"""Reads the failures from the output of a unittest script."""

import re

from tests.compatibility.differences import Difference

FAILURE = re.compile(r"^={70}\n(?:FAIL|ERROR): (\w+) (.*?)^-{70}\n(.*?)(?=^={70}$|^-{70}\nRan )", re.MULTILINE | re.DOTALL)
# e2e/beside_etcd.py repeats each check with etcd's proxy in front of etcd. Such a subtest runs no Gatehouse program, so its
# result cannot be a difference between two releases.
ETCD_ONLY = "(proxy='etcd')"


def failures(script: str, code: int, output: str) -> list[Difference]:
    """One difference, named SCRIPT/TEST, for each failed test or subtest of Gatehouse.

    A script that broke off is a difference too.
    """
    failed = FAILURE.findall(output)
    found = [Difference(f"{script}/{test}", heading + traceback) for test, heading, traceback in failed if ETCD_ONLY not in heading]
    summary = re.search(r"^Ran [1-9]\d* tests? in .*\n\n((?:OK|FAILED).*)", output, re.MULTILINE)
    counted = sum(map(int, re.findall(r"(?:\(|, )(?:failures|errors)=(\d+)", summary[1]))) if summary else None
    if counted != len(failed) or code != (1 if failed else 0):
        found.append(Difference(script, f"exited with {code} without a complete result:\n{output[-2000:]}"))
    return found
