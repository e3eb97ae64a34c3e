"""The part of --isolate that knows lab 4: `judge` runs in the judge, and `maker` in each other process."""
