# Shared by the scripts in .ci, which source it from the top of the checkout.
# shellcheck shell=bash

# One target directory serves every suite, so that no dependency is compiled twice.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR

# Tools and the latest release. Any number of runs can reuse them, one at a time.
cache=$(realpath -m "${ALTHING_CI_CACHE:-$CARGO_TARGET_DIR/ci}")
export PATH=$cache/bin:$cache/venv/bin:$PATH:/usr/sbin
export PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1
mkdir -p "$cache/bin"

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# Whether to leave nothing out, however long it takes. .ci/README.md lists the differences.
is_full() {
    [ "${ALTHING_CI_FULL:-}" = 1 ]
}

# limit_searches SECONDS
# Gives each random search this long, unless the caller has set a budget or asked for the full size.
limit_searches() {
    is_full || export ALTHING_SEARCH_SECONDS=${ALTHING_SEARCH_SECONDS:-$1}
}

# one_at_a_time NAME COMMAND...
# Steps that run side by side must not install into one place at once.
one_at_a_time() (
    flock 9
    "${@:2}" 9>&-
) 9>"$cache/$1.lock"

debian_packages() {
    local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3)
    [ "$(id -u)" = 0 ] || apt=(sudo "${apt[@]}")
    one_at_a_time apt "${apt[@]}" update
    one_at_a_time apt "${apt[@]}" install -y --no-install-recommends "$@" >/dev/null
}

# need PROGRAM DEBIAN_PACKAGE...
need() {
    command -v "$1" >/dev/null || debian_packages "${@:2}"
}

# slow_tests CARGO_ARGUMENT...
# These tests mostly wait, so they get more threads than there are cores.
slow_tests() {
    # They clear the PATH, so Python has to be the system's.
    need /usr/bin/python3 python3
    need curl curl
    need jq jq
    RUST_TEST_THREADS=${RUST_TEST_THREADS:-$((2 * $(nproc)))} cargo test --locked "$@"
}

need_postgres() {
    compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || need initdb postgresql
}

# python_environment DIRECTORY REQUIREMENT...
python_environment() {
    # Debian packages the module that creates environments separately.
    python3 -c 'import ensurepip' 2>/dev/null || debian_packages python3 python3-venv
    one_at_a_time "${1##*/}" pip_install_into "$@"
}

pip_install_into() {
    [ -x "$1/bin/pip" ] || python3 -m venv "$1"
    "$1/bin/pip" install --quiet --no-compile "${@:2}"
}

# Installs requirements into the environment that is on the PATH.
python_tools() {
    python_environment "$cache/venv" "$@"
}

# conda_tools NAME PACKAGE...
# Installs packages from conda-forge into $cache/NAME.
conda_tools() {
    [ ! -d "$cache/$1/bin" ] || return 0
    command -v micromamba >/dev/null || fail "install micromamba, which fetches: ${*:2}"
    micromamba create --quiet --yes --prefix "$cache/$1" --channel conda-forge "${@:2}"
}

cargo_deny() {
    conda_tools deny cargo-deny=0.19.0
    "$cache/deny/bin/cargo-deny" --workspace --locked "$@"
}

# Builds the program, unless ALTHING already names one. Selecting no package gives the features of `cargo test`.
need_program() {
    [ -z "${ALTHING:-}" ] || return 0
    cargo build --quiet --locked
    export ALTHING=$CARGO_TARGET_DIR/debug/althing
}

# Builds `althing-cluster`. The feature makes it the same build as that of the cluster's tests.
build_cluster() {
    cargo build --quiet --locked --manifest-path crates/cluster/Cargo.toml --features althing/testing
}

# in_other_tree NAME DIRECTORY COMMAND...
# Runs Cargo on another copy of the source. Cargo would mistake that copy's crates for this checkout's, because it
# tells them apart only by version and relative path. It also hashes the path of the workspace wrapper, so a wrapper
# that does nothing keeps the two builds apart while they share all other dependencies.
in_other_tree() (
    mkdir -p "$cache/$1"
    export RUSTC_WORKSPACE_WRAPPER=$cache/$1/env
    ln -sf "$(command -v env)" "$RUSTC_WORKSPACE_WRAPPER"
    # Nobody debugs these builds, and earlier releases ask for line tables, which take time.
    export CARGO_PROFILE_DEV_DEBUG=false
    cd "$2" || exit
    "${@:3}"
)

# timed FILE NAME COMMAND...
# Runs the command, and appends its result and times to the file, for print_times.
timed() {
    local TIMEFORMAT='%0R %0U %0S' times status result=passed
    # Bash would ignore `set -e` inside a command whose status is tested.
    set +e
    { times=$({ time { (set -e; "${@:3}") >&3 2>&4 3>&- 4>&-; }; } 2>&1); } 3>&1 4>&2
    status=$?
    set -e
    [ "$status" = 0 ] || result=FAILED
    echo "$2 $result $times" >>"$1"
    return "$status"
}

# print_times FILE HEADING [WALL_SECONDS]
# The total of the wall times is their sum, unless it is given.
print_times() {
    awk -v heading="$2" -v total_wall="${3:-}" '
        function row(name, result, wall, cpu) {
            printf "| %-26s | %-6s | %3d:%02d | %3d:%02d |\n", name, result, wall / 60, wall % 60, cpu / 60, cpu % 60
        }
        BEGIN {
            printf "\n| %-26s | result |   wall |    CPU |\n", heading
            print "| -------------------------- | ------ | -----: | -----: |"
        }
        { row($1, $2, $3, $4 + $5); wall += $3; cpu += $4 + $5 }
        END { row("total", "", total_wall == "" ? wall : total_wall, cpu) }
    ' "$1"
}

# check_steps NAME...
# shellcheck disable=SC2154
check_steps() {
    local step
    for step in "$@"; do
        declare -F "step_$step" >/dev/null || fail "unknown step '$step'; the steps are: $steps"
    done
}

run_step() {
    printf '\n=== %s  %s %s\n' "$(date +%T)" "${0##*/}" "$1"
    "step_$1"
}

# Runs step_NAME for each NAME among the arguments, or for all of $steps.
# shellcheck disable=SC2086
run_steps() {
    local step
    [ $# -gt 0 ] || set -- $steps
    check_steps "$@"
    for step in "$@"; do
        run_step "$step"
    done
}
