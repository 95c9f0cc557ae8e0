#!/usr/bin/env bash
# Building packages takes minutes, so other suites run the command of this page.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

elsewhere 'cargo xtask package' 'CI and the release check build the packages'
