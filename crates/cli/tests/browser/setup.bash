# Sourced by .ci/browser and .ci/board. Installs Chromium, Playwright and axe-core, builds the
# program unless ALTHING_BIN names one, and sets $target, $python and $althing.

# need PROGRAM DEBIAN_PACKAGE...
need() {
    command -v "$1" >/dev/null && return
    apt-get update
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${@:2}"
}

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
python=$target/browser/venv/bin/python
althing=${ALTHING_BIN:-$target/debug/althing}

need chromium chromium fonts-liberation2 python3-venv
if ! "$python" -c 'import playwright, axe_playwright_python, PIL' 2>/dev/null; then
    python3 -m venv "$target/browser/venv"
    "$python" -m pip install --quiet playwright==1.65.2 axe-playwright-python==0.1.8 pillow==13.0.0
fi
[ -n "${ALTHING_BIN:-}" ] || cargo build --quiet -p althing-cli
