#!/bin/sh
# Checks that scripts/test reaches CMake on a system without dpkg, and says so if CMake is missing too.
set -eu
script=$(dirname "$0")/../../scripts/test
tools=$(mktemp -d)
trap 'rm -rf "$tools"' EXIT
for tool in dirname grep id sed; do
  ln -s "$(command -v $tool)" "$tools"
done
PATH=$tools "$script" 2>&1 | grep 'needs CMake'
printf '#!/bin/sh\necho cmake was called\nexit 1\n' >"$tools/cmake"
chmod +x "$tools/cmake"
PATH=$tools "$script" 2>&1 | grep 'cmake was called'
