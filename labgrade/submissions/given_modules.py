"""Complete the copy of a submission with the modules that an instructor's own lab gives."""

import shutil
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from labgrade.submissions.safe_copy import make_folder


def add_modules(modules: Mapping[str, Path], solution: Path, copy: Path) -> None:
    """Copy modules beside a solution, as they lie in a handout, unless the student has handed them in. Raises OSError.

    `modules` are by their paths from the solution's folder.
    """
    searched = [folder for folder in solution.parents[:2] if folder.is_relative_to(copy)]
    present = {path.name for folder in searched for path in folder.iterdir()}
    for name, file in modules.items():
        path = PurePosixPath(name)
        if path.parts[0] not in present:
            for folder in reversed(path.parents):
                if not (solution.parent / folder).exists():
                    make_folder(solution.parent / folder)
            Path(shutil.copyfile(file, solution.parent / path)).chmod(0o644)  # the submission may run as another user
