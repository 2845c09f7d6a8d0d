#!/usr/bin/env tests/python
"""Requests about so many keys that members carry them out on another thread say what they always said."""

from tests.cluster import support
from tests.cluster.support import Case
from tests.lib.etcd_rest import Rest, b64

KEYS = 10_500  # more than apply::kManyKeys
IN_ONE = 125
LONG = {"key": b64("k"), "range_end": b64("l")}


def key(i):
    return b64(f"k{i:05}")


class ManyKeys(Case):
    def test_reads_and_deletions(self):
        members = self.members(3)
        leader, other = Rest(members.leader()), Rest(members.followers()[0])
        for first in range(0, KEYS, IN_ONE):
            leader("/v3/kv/txn", {"success": [{"request_put": {"key": key(i), "value": b64(str(i))}}
                                              for i in range(first, first + IN_ONE)]})
        for member in leader, other:
            told = member("/v3/kv/range", LONG)
            self.assertEqual([pair["key"] for pair in told["kvs"]], [key(i) for i in range(KEYS)])
            self.assertEqual(told["count"], str(KEYS))
            newest = member("/v3/kv/range", {**LONG, "sort_order": "DESCEND", "sort_target": "MOD", "limit": 1})
            self.assertEqual(newest["kvs"][0]["mod_revision"], told["header"]["revision"])
            both = member("/v3/kv/txn", {"success": [{"request_range": LONG}, {"request_range": {"key": key(7)}}]})
            self.assertEqual(both["responses"][0]["response_range"]["kvs"], told["kvs"])
            self.assertEqual(both["responses"][1]["response_range"]["kvs"], told["kvs"][7:8])
            self.assertEqual(both["header"]["revision"], told["header"]["revision"])
        self.assertEqual(other("/v3/kv/deleterange", LONG)["deleted"], str(KEYS))
        for member in leader, other:
            self.assertNotIn("kvs", member("/v3/kv/range", LONG))
        self.assertEqual(other("/v3/kv/put", {"key": key(0), "value": b64("1")})["header"]["revision"],
                         str(int(told["header"]["revision"]) + 2))
        members.assert_same()


if __name__ == "__main__":
    support.main()
