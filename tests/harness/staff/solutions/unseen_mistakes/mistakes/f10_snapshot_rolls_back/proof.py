import pytest


class RecordingChannel:
    """An applyCh that records the index of each message, because the lab's service tolerates a rollback."""

    def __init__(self, channel):
        self.channel = channel
        self.indices = []

    def put(self, msg):
        self.indices.append(msg.SnapshotIndex if msg.SnapshotValid else msg.CommandIndex)
        self.channel.put(msg)


@getattr(pytest.mark, "2D")
def TestProof(make_config):
    """A follower must not pass on a snapshot that is older than its applied commands."""
    with make_config(3, snapshot=True) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.snapshot_at([follower], [])
        raft = cfg.rafts[follower]
        raft.applyCh = channel = RecordingChannel(raft.applyCh)

        # The follower applies 12 commands, but its replies are lost. The leader then takes a snapshot at index 9.
        cfg.delays.drop_replies([follower], [leader])
        cfg.delays.hold_service(leader, 9)
        scenario.wait_until_applied([follower, other], scenario.start(leader, *range(101, 113)))
        scenario.wait_until_applied([leader], 12)
        scenario.wait_for_replies([follower], leader, 3)
        scenario.heal()
        cfg.one(113, 3, True)
        assert channel.indices == sorted(set(channel.indices)), f"applyCh went backwards: {channel.indices}"
