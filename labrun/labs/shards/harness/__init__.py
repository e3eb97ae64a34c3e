"""The additions to shardkv.config. A simulated world loads these modules, like those of labrun.harness."""
