"""The seed of every random test. tests/common/seed.h is its counterpart in C++."""

import os
import random


def choose(default: int | None = None) -> int:
    """Returns GATEHOUSE_SEED if it is set, otherwise `default` or a random seed."""
    if given := os.environ.get("GATEHOUSE_SEED"):
        return int(given)
    return random.randrange(1 << 32) if default is None else default


def announce(default: int | None = None) -> int:
    """Chooses a seed and prints how to repeat it."""
    seed = choose(default)
    print(f"GATEHOUSE_SEED={seed}", flush=True)
    return seed
