#!/usr/bin/env bash
# Install the lab for the autograder. Gradescope runs this once, as root, when it builds the autograder's image.
# To try it elsewhere, set AUTOGRADER_ROOT to a folder that stands for /autograder.
set -euo pipefail
root=${AUTOGRADER_ROOT:-/autograder}
export DEBIAN_FRONTEND=noninteractive # otherwise tzdata, which Python needs, asks for a region and waits

version=@PYTHON@ # of the course's Python

# Print a program that is a final release of this version, with the module venv. A release candidate can crash.
find_python() {
    local python probe='import sys, venv, ensurepip; v = sys.version_info; assert v[3] == "final"; print("%d.%d" % v[:2])'
    for python in python3 "python$version" "$root"/python/*/bin/python3; do
        if [ "$("$python" -c "$probe" 2>/dev/null)" = "$version" ]; then
            echo "$python"
            return
        fi
    done
    return 1
}

# uv's builds of Python do not depend on the image's distribution or its age. They go below $root, because the
# sandbox's user cannot read root's home. That user cannot store bytecode either.
install_python() {
    if ! python3 -m pip --version >/dev/null 2>&1; then
        command -v apt-get >/dev/null && apt-get update -qq && apt-get install -y -qq python3-pip || return 1
    fi
    python3 -m pip install -q --upgrade --target "$root/uv" uv &&
        "$root/uv/bin/uv" python install --no-bin --compile-bytecode --install-dir "$root/python" "$version"
}

if ! python=$(find_python) && ! { install_python && python=$(find_python); }; then
    echo "setup.sh: this image has no final release of Python $version with the module venv, and pip and uv could" \
        "not install one. Choose Ubuntu 22.04 or newer as the autograder's base image, or install Python at the top" \
        "of setup.sh" >&2
    exit 1
fi
"$python" -m venv "$root/lab"
"$root/lab/bin/python" -m pip install -q "$root/source/lab"
