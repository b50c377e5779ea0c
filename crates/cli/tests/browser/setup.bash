# Sourced by the browser suites in .ci. Installs Chromium, Playwright and axe-core, builds the
# program unless ALTHING_BIN names one, and sets $python and $althing.
. .ci/config/common.sh

need chromium chromium fonts-liberation2
python_environment "$CARGO_TARGET_DIR/browser/venv" playwright==1.65.2 axe-playwright-python==0.1.8 pillow==13.0.0
python=$CARGO_TARGET_DIR/browser/venv/bin/python

[ -n "${ALTHING_BIN:-}" ] || need_program
althing=${ALTHING_BIN:-$ALTHING}
