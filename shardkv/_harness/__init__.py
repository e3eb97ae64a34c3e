"""The parts behind shardkv.config."""
