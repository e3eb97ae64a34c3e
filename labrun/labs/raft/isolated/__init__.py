"""The part of --isolate that knows Raft: `judge` runs in the judge, and `maker` in each server process."""
