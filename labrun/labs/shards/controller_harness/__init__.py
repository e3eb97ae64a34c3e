"""The additions to shardctrler.config. A simulated world loads these modules, like those of labrun.harness."""
