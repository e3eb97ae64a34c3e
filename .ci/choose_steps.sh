# Read the arguments of .ci/run or .ci/release, and set `chosen` to the steps that will run.
# The script lists its steps in `all_steps`, and begins with a comment that serves as its help.

set_up_steps=(programs environment) # run with any other step

# Has a file for each step that has not passed in its last run. If pytest has failed in the step, the file lists its tests.
failures=$(git -C "$(dirname "$0")" rev-parse --absolute-git-dir)/failed-steps/$(basename "$0")

usage() { sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"; }

# is_among WORD WORDS...
is_among() { [[ " ${*:2} " == *" $1 "* ]]; }

is_chosen() { is_among "$1" "${set_up_steps[@]}" "${chosen[@]}"; }

only_failed=false
named=()
for argument in "$@"; do
    if [ "$argument" = --failed ]; then
        only_failed=true
    elif is_among "$argument" "${all_steps[@]}"; then
        named+=("$argument")
    elif is_among "$argument" -h --help; then
        usage
        exit 0
    else
        { echo "There is no step or option $argument." && echo && usage; } >&2
        exit 2
    fi
done
[ ${#named[@]} != 0 ] || named=("${set_up_steps[@]}" "${all_steps[@]}")

chosen=()
for name in "${named[@]}"; do
    if ! $only_failed || [ -e "$failures/$name" ]; then chosen+=("$name"); fi
done
if [ ${#chosen[@]} = 0 ]; then
    echo "Nothing has run, because no failure of these steps is recorded in this clone."
    exit 0
fi

# Each step counts as failed until it has passed, so --failed also runs the steps that this run does not reach.
mkdir -p "$failures"
if ! $only_failed; then
    for name in "${chosen[@]}"; do : >"$failures/$name"; done
fi
