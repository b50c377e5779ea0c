# Shared by compat, lint and package, which source it from the top of the checkout.

# Tools, the last release and build output. Any number of runs can reuse it, one at a time.
cache=$(realpath -m "${ALTHING_CI_CACHE:-target/ci}")
export CARGO_TARGET_DIR=$cache/target
export PATH=$cache/bin:$cache/venv/bin:$PATH
export PIP_DISABLE_PIP_VERSION_CHECK=1
mkdir -p "$cache/bin"

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

python_tools() {
    [ -x "$cache/venv/bin/pip" ] || python3 -m venv "$cache/venv"
    "$cache/venv/bin/pip" install --quiet --no-compile "$@"
}

debian_package() {
    apt-get update -qq
    apt-get install -y -qq "$@" >/dev/null
}

# Cargo judges path dependencies by modification time, so in a shared target directory it can mistake one source
# tree's build for another's. Third-party dependencies stay cached.
forget_own_crates() {
    rm -rf "$CARGO_TARGET_DIR"/{*,*/*}/.fingerprint/althing-*
}

# Runs step_NAME for each NAME among the arguments, or for all of $steps.
run_steps() {
    local step
    for step in "$@"; do
        declare -F "step_$step" >/dev/null || fail "unknown step '$step'; the steps are: $steps"
    done
    for step in ${*:-$steps}; do
        printf '\n=== %s  %s %s\n' "$(date +%T)" "${0##*/}" "$step"
        "step_$step"
    done
}
