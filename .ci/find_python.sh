# The supported Pythons after 3.11, for .ci/readme.sh and .ci/pythons. These scripts set `work` to a temporary folder.
newer_pythons=(3.12 3.13 3.14 3.15)
newest_python=${newer_pythons[-1]}

# find_python VERSION [WRAPPER...]: set `python` to the path of this version, or say that it is not tested, and fail.
# micromamba installs it in $work, unless the machine has one that works with the wrapper, which may change the user.
find_python() {
    local version=$1 pyenv_versions candidate
    shift
    pyenv_versions=$(dirname "$(python3 -c 'import sys; print(sys.base_prefix)')")
    for candidate in "$pyenv_versions/$version".*/bin/python3 "python$version"; do
        python=$("$@" "$candidate" -c 'import ensurepip, sys; print(sys.executable)' 2>/dev/null) && return
    done
    python=$work/python$version/bin/python3
    micromamba create -q -y -r "$work/mamba" -p "$work/python$version" -c conda-forge "python=$version" >/dev/null && return
    echo "NOT TESTED: Python $version, because it is missing, and micromamba could not install it"
    return 1
}
