"""Programs for contributors: benchmarks, and measurements of what the lab catches."""
