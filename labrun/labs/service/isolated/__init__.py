"""The part of --isolate that knows the service: `judge` runs in the judge, and `maker` in each other process."""
