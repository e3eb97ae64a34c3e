# Run the README's own commands, so that they stay correct. For .ci/run and .ci/release, after steps.sh.
. .ci/find_python.sh

mapfile -t commands < <(sed -n '/^```sh set-up$/,/^```$/{/^```/!p}' README.md)
[ ${#commands[@]} = 2 ] || { echo "FAILED: expected two set-up commands in README.md, found: ${commands[*]}"; exit 1; }

install_as_in_readme() { bash -xc "${commands[0]}"; }

run_quick_tests() { bash -xc "${commands[1]} -rfEs ${cache_options[*]@Q}"; }

# as_ordinary_user COMMAND...: run a command without root's rights, which hide faults with permissions and sandboxes.
as_ordinary_user() {
    if [ "$EUID" = 0 ]; then
        HOME=$work/newest USER=nobody LOGNAME=nobody setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"
    else
        "$@"
    fi
}

# with_newest_python COMMAND_LINE: run it in a copy of its own, as an ordinary user, with the newest Python as `python3`.
with_newest_python() {
    find_python "$newest_python" as_ordinary_user || return 0
    mkdir -p "$work/newest/bin"
    ln -s "$python" "$work/newest/bin/python3"
    copy_commit "$work/newest/tree"
    if [ "$EUID" = 0 ]; then chown -hR nobody "$work/newest"; fi
    cd "$work/newest/tree"
    PATH=$work/newest/bin:$PATH as_ordinary_user bash -xc "$1"
}

# After the README's first command, run the quick tests that depend most on Python's version or on the user's rights.
install_with_newest_python() {
    local tests=(tests/harness/test_{labsim/race,labsim/scheduler,labrun/check/test_course_python.py,labgrade/store})
    with_newest_python "${commands[0]} && .venv/bin/pytest -q -m quick -rfEs ${tests[*]}"
}

run_quick_tests_with_newest_python() { with_newest_python "${commands[0]} && ${commands[1]} -rfEs ${cache_options[*]@Q}"; }
