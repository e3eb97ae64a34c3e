#!/usr/bin/env bash
# Install the lab for the autograder. Gradescope runs this once, as root, when it builds the autograder's image.
# To try it elsewhere, set AUTOGRADER_ROOT to a folder that stands for /autograder.
set -euo pipefail
root=${AUTOGRADER_ROOT:-/autograder}
export DEBIAN_FRONTEND=noninteractive # otherwise tzdata, which Python needs, asks for a region and waits

# Python 3.11 or newer. Ubuntu 22.04 offers a release candidate of 3.11, which can crash.
is_suitable() {
    "$1" -c 'import sys, venv, ensurepip as _; v = sys.version_info; sys.exit(v < (3, 11) or v.releaselevel != "final")' 2>/dev/null
}

find_python() {
    for python in python3 python3.15 python3.14 python3.13 python3.12 python3.11; do
        if is_suitable "$python"; then
            echo "$python"
            return
        fi
    done
}

explain() {
    local why="apt-get could not install one"
    command -v apt-get >/dev/null || why="it has no apt-get to install one"
    echo "setup.sh: this image has no final release of Python 3.11 or newer with the module venv, and $why." \
        "Choose Ubuntu 22.04 or newer as the autograder's base image, or install Python at the top of setup.sh" >&2
}

python=$(find_python)
if [ -z "$python" ] && command -v apt-get >/dev/null; then
    trap explain ERR
    apt-get update -qq
    apt-get install -y -qq software-properties-common
    add-apt-repository -y ppa:deadsnakes/ppa # final releases for Ubuntu
    apt-get install -y -qq python3.12 python3.12-venv
    trap - ERR
    python=$(find_python)
fi
if [ -z "$python" ]; then
    explain
    exit 1
fi
"$python" -m venv "$root/lab"
"$root/lab/bin/python" -m pip install -q "$root/source/lab"
