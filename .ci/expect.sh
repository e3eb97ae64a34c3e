# A function for the scripts that run the users' commands. They set `output` to the file for the last command's output.

# expect STATUS PATTERN COMMAND...: the command must exit with this status, and print a line that matches.
expect() {
    local status=$1 pattern=$2 found=0
    shift 2
    echo "+ [${SECONDS} s] $*"
    "$@" >"$output" 2>&1 </dev/null || found=$?
    if [ "$found" != "$status" ] || ! grep -qE -- "$pattern" "$output"; then
        cat "$output"
        echo "FAILED: expected status $status and /$pattern/, got status $found"
        exit 1
    fi
}
