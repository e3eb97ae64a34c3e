"""The tools that know a protocol, in one folder for each lab. labrun.catalog has the labs' data."""
