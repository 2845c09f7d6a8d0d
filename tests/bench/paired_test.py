#!/usr/bin/env tests/python
"""The arithmetic by which a row is called better or worse."""

import unittest

from tests.bench import paired


def report(ours: list[float], theirs: list[float]) -> paired.Report:
    return {"targets": [{"median": {"rate": 0}, "rounds": [{"rate": rate} for rate in rates]} for rates in (ours, theirs)]}


class RatioTest(unittest.TestCase):
    def test_the_bounds_are_those_of_the_sign_tests_table(self) -> None:
        for count, rank in ((8, 1), (12, 2), (20, 4), (50, 16), (100, 37)):
            found = paired.ratio(range(1, count + 1), [1] * count)
            self.assertEqual((found.low, found.median, found.high), (rank, (count + 1) / 2, count + 1 - rank))

    def test_few_rounds_tell_nothing(self) -> None:
        found = paired.ratio([2] * 7, [1] * 7)
        self.assertEqual((found.side(), str(found)), (0, "2.00"))

    def test_a_small_steady_difference_shows_on_a_machine_whose_speed_varies(self) -> None:
        speeds = [100, 50, 200, 70] * 5
        slower = [speed * 0.98 for speed in speeds]
        self.assertEqual(paired.ratio(slower, speeds).side(), -1)
        self.assertEqual(paired.ratio(speeds, slower).side(), 1)
        self.assertEqual(str(paired.ratio(slower, speeds)), "0.98 (0.98..0.98)")

    def test_noise_is_no_difference(self) -> None:
        self.assertEqual(paired.ratio([0.8, 0.9, 1.1] * 7, [1] * 21).side(), 0)

    def test_each_side_is_first_as_often_as_the_other(self) -> None:
        turn = iter(range(8))
        self.assertEqual(paired.by_turns("ab", 4, lambda side: f"{side}{next(turn)}"),
                         [["a0", "a3", "a4", "a7"], ["b1", "b2", "b5", "b6"]])

    def test_pooled_rounds_keep_their_partners(self) -> None:
        both = paired.pooled([report([2], [1]), report([20, 60], [10, 20])])
        self.assertEqual([target["median"]["rate"] for target in both["targets"]], [20, 10])
        self.assertEqual(paired.ratio_in(both, "rate").median, 2)


class TableTest(unittest.TestCase):
    def test_a_higher_cost_is_named_and_noise_is_not(self) -> None:
        ours, theirs = [[1.0] * 8, [4.0] * 8, [1.0, 3.0] * 4], [[2.0] * 8] * 3
        self.assertEqual(paired.table_of_costs("old", ["CPU", "p99", "MB"], {"get": [ours, theirs]}), [
            "| times that of old | CPU | p99 | MB |", "|---|---:|---:|---:|",
            "| get | 0.50 (0.50..0.50) | 2.00 (2.00..2.00) | 1.00 (0.50..1.50) |",
            "", "- better: 1 figures; not told apart: 1; worse: get, p99"])

    def test_a_higher_rate_is_better(self) -> None:
        tally = paired.Tally()
        tally.judge("rate", paired.Ratio(2, 1.5, 3), more_is_better=True)
        self.assertEqual(str(tally), "- better: 1 figures; not told apart: 0; worse: none")


if __name__ == "__main__":
    unittest.main()
