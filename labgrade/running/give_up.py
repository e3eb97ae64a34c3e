"""The policy's key `give_up`: skip the other trials of a test whose latest trials all failed and took much time.

labgrade.store.trial_results counts these failures, and labgrade.running.block_runner records the skipped trials as
failed.
"""

from labgrade.store.trial_results import Block


def tests_to_give_up(block: Block, limit: int) -> dict[str, str]:
    """Return the block's unfinished tests with `limit` costly failures in a row, each with the message for its trials.

    With a limit of 0, no test is given up.
    """
    before = "the one before" if limit == 1 else f"{limit} trials in a row"
    failures = {test: block.graded.costly.get(test) for test, _ in block.left}
    return {
        test: f"not run: {before} had ended with: {latest.message}"
        for test, latest in failures.items()
        if latest and latest.number >= limit > 0
    }
