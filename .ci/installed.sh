# The start of .ci/wheel and .ci/course: install the lab from a wheel, in an empty folder that also contains the
# environment, and go there.
source=$(cd "$(dirname "$0")/.." && pwd)
unset PYTHONDONTWRITEBYTECODE PYTHONPATH
export PIP_COMPILE=0 PIP_DISABLE_PIP_VERSION_CHECK=1 # most installed modules are never imported

top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
chmod 755 "$top" # the autograder runs submissions as other users
output=$top/output.txt
. "$source/.ci/expect.sh"

# block LANGUAGE FILE: print the code blocks of a Markdown file that are in this language.
block() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$2" | grep -v '^```'; }

echo "== Install"
mkdir "$top/source" "$top/course"
tar -c -C "$source" --exclude='./.*' --exclude=./build --exclude=__pycache__ . | tar -x -C "$top/source"
cd "$top/course"
python3 -m venv env
env/bin/pip install -q "$top/source"
rm -rf "$top/source"
PATH=$PWD/env/bin:$PATH
