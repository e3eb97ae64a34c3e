"""Tests of the reference controller's configurations."""

import random

import pytest

from shardctrler.api import Config, NShards
from shardctrler.common import JoinArgs, LeaveArgs, MoveArgs
from shardctrler.server import changed

pytestmark = pytest.mark.quick


def test_reference_balances_with_the_fewest_moves() -> None:
    rng, config = random.Random(1), Config()
    for _ in range(2000):
        gids = rng.sample(range(1, 15), rng.randint(1, 4))
        if config.Groups and rng.random() < 0.3:
            config = changed(config, MoveArgs(rng.randrange(NShards), rng.choice(list(config.Groups))))
            continue
        op = JoinArgs({gid: ["a"] for gid in gids}) if rng.random() < 0.5 else LeaveArgs(gids)
        old, config = config, changed(config, op)
        if not config.Groups:
            continue
        counts = sorted(map(config.Shards.count, config.Groups))
        assert sum(counts) == NShards
        assert counts[-1] - counts[0] <= 1
        most_that_stay = sum(map(min, counts, sorted(map(old.Shards.count, config.Groups))))
        assert sum(a == b for a, b in zip(old.Shards, config.Shards, strict=True)) == most_that_stay
