"""All that a member keeps, row by row: what members of one cluster must not differ in, whoever made them."""

import json
import pathlib
import subprocess
import time
from collections.abc import Sequence

from tests.lib import bolt, cluster, network

TIMEOUT_S = 60.0
SAME_TIMEOUT_S = 30.0
# How far this member has come.
OWN_ROWS = {(b"meta", b"consistent_index"), (b"meta", b"term")}
VOTERS = (b"meta", b"confState")


Rows = dict[tuple[bytes, bytes], bytes]


def of(member: cluster.Member | network.Member, directory: pathlib.Path) -> Rows:
    """{(bucket, key): value} of a backup, which etcdctl has of it."""
    path = pathlib.Path(directory) / f"{member.name}.rows.db"
    subprocess.run([cluster.oracle_go_bin() / "etcdctl", f"--endpoints={member.endpoint}", "snapshot", "save", path],
                   stdin=subprocess.DEVNULL, capture_output=True, check=True, timeout=TIMEOUT_S)
    rows = {(bucket, key): value for bucket, pairs in bolt.read(path).items() for key, value in pairs.items()
            if (bucket, key) not in OWN_ROWS}
    path.unlink()
    if VOTERS in rows:  # etcd lists them in the order of a Go map
        state = json.loads(rows[VOTERS])
        rows[VOTERS] = json.dumps({name: sorted(each) if isinstance(each, list) else each for name, each in state.items()},
                                  sort_keys=True).encode()
    return rows


def difference(members: Sequence[cluster.Daemon], rows: list[Rows]) -> str:
    """Which rows differ and what each member has there; "" when none does."""
    lines, count = [], 0
    for bucket, key in sorted(set().union(*rows)):
        values = [each.get((bucket, key)) for each in rows]
        if len(set(values)) > 1:
            count += 1
            lines += [f"{bucket.decode()} {key!r}:", *(f"  {member.name}: {value!r}" for member, value in zip(members, values))]
    return f"{count} rows differ\n" + "\n".join(lines[:40]) if count else ""


class Different(AssertionError):
    """Members have different rows, and keep them."""


def wait_until_same(members: Sequence[cluster.Member | network.Member], directory: pathlib.Path) -> Rows:
    """The rows of all, which may still end leases and compactions. Raises Different."""
    deadline = time.monotonic() + SAME_TIMEOUT_S
    while True:
        rows = [of(member, directory) for member in members]
        told = difference(members, rows)
        if not told:
            return rows[0]
        if time.monotonic() > deadline:
            raise Different(told)
        time.sleep(0.5)
