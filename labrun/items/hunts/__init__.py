"""Run the hunt of a pytest item (labrun.items.hunt_items).

hunt_runner       what all hunts share: the search, the explanation and the record
user_hunt         the hunt of `pytest --hunt`, with the known failures and the visible run
passed_scenarios  the fixed scenarios that the next hunt of the same code need not run
"""
