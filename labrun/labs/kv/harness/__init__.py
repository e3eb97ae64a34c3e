"""The additions to kvraft.config. A simulated world loads these modules, like those of labrun.harness."""
