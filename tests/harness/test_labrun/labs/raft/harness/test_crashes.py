"""Tests of cfg.crashes and cfg.delays.hold_service, as a student's own scenarios use them."""

SCENARIOS = """
def restarted(cfg, before):
    return [i for i in range(3) if cfg.rafts[i] is not before[i]]


def begin(cfg):
    cfg.one("apple", 3, True)
    return cfg.checkOneLeader(), list(cfg.rafts)


def TestInSave(make_config):
    with make_config(3) as cfg:
        leader, before = begin(cfg)
        follower = (leader + 1) % 3
        assert not cfg.crashes.in_save([follower], 0.5), "heartbeats change nothing"
        cfg.rafts[leader].Start("pear")
        assert cfg.crashes.in_save([follower], 0.5)
        assert restarted(cfg, before) == [follower]
        assert b"pear" in cfg._saved[follower].ReadRaftState()
        cfg.one("plum", 3, True)


def TestOnlyInShrinkingSave(make_config):
    with make_config(3) as cfg:
        leader, before = begin(cfg)
        cfg.rafts[leader].Start("pear")
        assert not cfg.crashes.in_save([0, 1, 2], 0.5, shrinking=True)
        assert restarted(cfg, before) == []


def TestAfterCommit(make_config):
    with make_config(3) as cfg:
        leader, before = begin(cfg)
        cfg.rafts[leader].Start("pear")
        assert cfg.crashes.after_commit([0, 1, 2], 0.5, later=0.15)
        assert restarted(cfg, before) == [leader]
        assert cfg.nCommitted(2) == (1, "pear"), "the followers have not learned of the commit"
        assert cfg.one("plum", 3, True) == 3


def TestAfterReply(make_config):
    with make_config(3) as cfg:
        leader, before = begin(cfg)
        follower = (leader + 1) % 3
        assert not cfg.crashes.after_reply([leader], [follower], 0.5)
        assert cfg.crashes.after_reply([follower], [leader], 0.5, nth=2)
        assert restarted(cfg, before) == [follower]


def TestHeldServiceWithoutSnapshots(make_config):
    with make_config(3) as cfg:
        leader, _ = begin(cfg)
        cfg.delays.hold_service(leader, 2)
        cfg.rafts[leader].Start("pear")
        cfg.sleep(0.5)
        assert cfg.nCommitted(2)[0] == 2
        cfg.delays.release()
        cfg.sleep(0.1)
        assert cfg.nCommitted(2)[0] == 3
"""


def test_each_event_hits_its_server_and_the_reference_survives(lab):
    lab.run_quick("--sim", "--seed=1", source=SCENARIOS).assert_outcomes(passed=5)
