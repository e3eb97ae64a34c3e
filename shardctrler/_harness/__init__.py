"""The parts behind shardctrler.config."""
