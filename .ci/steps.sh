# The frame of .ci/run and .ci/release: a copy of the commit in a temporary folder, timed steps, and a summary.
. "$(dirname "$0")/choose_steps.sh"
cd "$(dirname "$0")/.."
unset PYTHONDONTWRITEBYTECODE # some containers set it, and then each of the many short runs compiles all modules
export PIP_COMPILE=0 # most installed modules are never imported

checkout=$PWD
commit=$(git rev-parse HEAD)
# The program itself, because other users may be unable to follow pyenv's links. The sandbox `user` needs that, too.
python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))')
has_uncommitted_changes=false
[ -z "$(git status --porcelain)" ] || has_uncommitted_changes=true

work=$(mktemp -d)
# The steps write so many files that some disks need minutes to delete them. So keep them in memory, if we may mount.
mount -t tmpfs raft-lab-ci "$work" 2>/dev/null || echo "The temporary files are on the disk."
trap 'wait; umount --lazy "$work" 2>/dev/null || true; rm -rf "$work"' EXIT
chmod 755 "$work" # some sandboxes run the lab as another user
export TMPDIR=$work/tmp
mkdir -m 1777 "$TMPDIR"

# copy_commit FOLDER: copy only committed files, so that the steps neither see nor change the checkout.
copy_commit() { mkdir "$1" && git -C "$checkout" archive "$commit" | tar -x -C "$1"; }

copy_commit "$work/tree"
cd "$work/tree"

# step NAME COMMAND...: if the step is chosen, run a command, and keep its output, its time and its result.
# The script goes on after a failure, so that one run shows all failures.
# A command that passes `cache_options` to pytest repeats only its failed tests with --failed.
step() {
    local name=$1 began=$SECONDS result="" cache=$work/caches/$1
    local failed_tests=$cache/v/cache/lastfailed cache_options=(-o "cache_dir=$cache")
    shift
    is_chosen "$name" || return 0
    echo "=== $name"

    mkdir -p "$(dirname "$failed_tests")"
    if $only_failed && [ -s "$failures/$name" ]; then
        cp "$failures/$name" "$failed_tests"
        cache_options+=(--last-failed)
    fi
    chmod -R a+rwX "$cache" # pytest may run as another user

    set +e # and not `|| ...`, with which bash would ignore the failures inside a function
    (set -e && "$@") </dev/null 2>&1 | tee "$work/$name.log"
    [ "${PIPESTATUS[0]}" = 0 ] || result=": FAILED"
    set -e

    if [ -z "$result" ]; then
        rm -f "$failures/$name"
    elif [ -e "$failed_tests" ]; then
        cp "$failed_tests" "$failures/$name"
    else
        : >"$failures/$name"
    fi
    printf '%5d s  %s%s\n' $((SECONDS - began)) "$name" "$result" | tee -a "$work/times"
}

# start_beside NAME COMMAND...: run a step in the background. `finish_beside` waits for these steps, and prints their output.
declare -A beside_pids=()
start_beside() {
    step "$@" >"$work/$1.beside" &
    beside_pids[$1]=$!
}

finish_beside() {
    local name
    for name in "${!beside_pids[@]}"; do
        wait "${beside_pids[$name]}" || echo "    ? s  $name: FAILED, because it was killed" >>"$work/times"
        cat "$work/$name.beside"
    done
    beside_pids=()
}

# summarise WHAT...: print the steps' times, and what was not tested. Exit with 1 if a step has failed.
summarise() {
    local name left_out=()
    for name in "${all_steps[@]}"; do
        [ -e "$work/$name.log" ] || left_out+=("$name")
    done

    echo "=== Summary after $SECONDS s"
    cat "$work/times"
    sed -n -e '/^NOT TESTED/p' -e 's/^SKIPPED/NOT TESTED:/p' "$work"/*.log
    for name in "$@"; do echo "NOT TESTED: $name"; done
    if $has_uncommitted_changes; then echo "NOT TESTED: your uncommitted changes"; fi
    if $only_failed; then echo "NOT TESTED: the tests that passed last time"; fi
    if [ ${#left_out[@]} != 0 ]; then echo "NOT TESTED: these steps: ${left_out[*]}"; fi

    if has_failed; then
        echo "FAILED. Commit a fix, and repeat what has failed with: .ci/$(basename "$0") --failed"
        exit 1
    elif $only_failed || [ ${#left_out[@]} != 0 ]; then
        echo "PASSED, but this run was partial"
    else
        echo "PASSED"
    fi
}

has_failed() { grep -q FAILED "$work/times"; }

stop_after_failure() { if has_failed; then summarise; fi; }

apt_install() { { apt-get -qq update && apt-get -qq install -y --no-install-recommends "$1"; } >/dev/null || true; }

# require PROGRAM PACKAGE: install a program without which pytest would skip tests.
require() {
    command -v "$1" >/dev/null || apt_install "$2"
    command -v "$1" || { echo "FAILED: $1 is missing; install $2"; return 1; }
}

install_programs() {
    require bwrap bubblewrap
    require chromium chromium
}

install_environment() {
    python3 labrun/check_python.py
    "$python" -m venv "$work/env"
    "$work/env/bin/pip" install -q -c .ci/constraints.txt -e ".[dev]"
}

# run_level LEVEL: run the project's tests of one level, with this commit's sample of the level release.
# Many of them wait, so there are more workers than cores.
run_level() {
    "$work/env/bin/pytest" -q -n 4 --dist worksteal tests/harness -m "$1" --sample="$commit" \
        -rfEs --durations 10 "${cache_options[@]}"
}
