"""Run the hunt of a pytest item (labrun.items.hunt_items).

hunt_runner   what all hunts share: the search, the explanation and the record
user_hunt     the hunt of `pytest --hunt`, with the known failures and the visible run
"""
