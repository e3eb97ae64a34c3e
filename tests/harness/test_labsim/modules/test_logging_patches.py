"""Tests that lines of logging leave a world's schedule as it is."""

import pytest

from labsim import World

PROGRAM = """
import threading, time
{setup}

def main():
    lock, steps = threading.Lock(), []

    def work(number):
        for _ in range(50):
            with lock:
                steps.append((number, time.monotonic()))
            {line}

    threads = [threading.Thread(target=work, args=(number,)) for number in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return steps, repr(threading.Lock())
"""


def run(folder, setup="", line=""):
    file = folder / f"program{len(list(folder.glob('*.py')))}.py"
    file.write_text(PROGRAM.format(setup=setup, line=line))
    with World("logging", fresh=[folder], switch=0.2) as world:
        return world.run(world.load("program", file).main)


@pytest.mark.parametrize(
    ("setup", "line"),
    [
        ("import logging", "logging.debug('off')"),
        ("import logging", "logging.getLogger(f'server {number}').warning('on')"),
        ("import logging; logging.basicConfig(level=10, format='%(asctime)s %(threadName)s')", "logging.info('on')"),
        ("import logging; logging.basicConfig(filename=__file__ + '.log')", "logging.error('on')"),
    ],
)
def test_logging_changes_no_step(tmp_path, setup, line):
    assert run(tmp_path, setup, line) == run(tmp_path)


def test_threads_wait_for_a_handler_that_has_called_the_program(tmp_path, capsys):
    setup = (
        "import logging; logging.basicConfig(format='%(message)s')\n"
        "class Slow:\n    def __str__(self):\n        time.sleep(0.01)\n        return 'slow'"
    )
    steps, _ = run(tmp_path, setup, "logging.error(Slow())")
    assert capsys.readouterr().err == "slow\n" * 150
    assert steps[-1][1] - steps[0][1] > 1.4  # one after the other


def test_loop_that_only_logs_lets_other_threads_run(tmp_path):
    setup = "import logging; logging.basicConfig(handlers=[logging.NullHandler()])"
    steps, _ = run(tmp_path, setup, "while number == 0 and len(steps) < 101: logging.error('polling')")
    assert len(steps) == 150
