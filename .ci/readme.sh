# Run the README's own commands, so that they stay correct. For .ci/run and .ci/release, after steps.sh.

mapfile -t commands < <(sed -n '/^```sh set-up$/,/^```$/{/^```/!p}' README.md)
[ ${#commands[@]} = 2 ] || { echo "FAILED: expected two set-up commands in README.md, found: ${commands[*]}"; exit 1; }

install_as_in_readme() { bash -xc "${commands[0]}"; }

run_quick_tests() { bash -xc "${commands[1]} -rfEs --durations 5 ${cache_options[*]@Q}"; }

# as_ordinary_user COMMAND...: run a command without root's rights, which hide faults with permissions and sandboxes.
as_ordinary_user() {
    if [ "$EUID" = 0 ]; then
        HOME=$work/user USER=nobody LOGNAME=nobody setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"
    else
        "$@"
    fi
}

# in_users_copy COMMAND_LINE: run it in a copy of its own, as an ordinary user.
in_users_copy() {
    if ! as_ordinary_user "$python" -c pass; then
        echo "NOT TESTED: an ordinary user, who cannot run $python"
        return
    fi
    mkdir -p "$work/user/bin"
    ln -s "$python" "$work/user/bin/python3"
    copy_commit "$work/user/tree"
    if [ "$EUID" = 0 ]; then chown -hR nobody "$work/user"; fi
    cd "$work/user/tree"
    PATH=$work/user/bin:$PATH as_ordinary_user bash -xc "$1"
}

# After the README's first command, run the quick tests that depend most on the user's rights.
install_as_user() { in_users_copy "${commands[0]} && .venv/bin/pytest -q -m quick -rfEs tests/harness/test_labgrade/store"; }

run_quick_tests_as_user() { in_users_copy "${commands[0]} && ${commands[1]} -rfEs ${cache_options[*]@Q}"; }
