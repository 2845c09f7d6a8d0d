"""Shared by the tests of rollback and import."""

from tests.e2e import backup_support
from tests.lib import cluster
from tests.lib.etcd_rest import b64


def apply(case: backup_support.Case, server: cluster.Daemon, *words: object, code: int = 0) -> str:
    """Runs a rollback or import from the current revision, as if its preview had just been read."""
    revision = backup_support.call(server, "kv/range", key=b64("k"))["header"]["revision"]
    return str(case.ctl(server, *words, "--yes", "--if-unchanged-since", revision, code=code))
