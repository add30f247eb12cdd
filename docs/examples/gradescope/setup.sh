#!/bin/sh
# Runs once, when Gradescope builds the image. See docs/simulator.md.
set -eu
source=$(dirname "$0")
command -v python3 >/dev/null || { apt-get update && apt-get install -y python3; }
mkdir -p "$source/troupe"
tar --extract --file "$source"/troupe-*-linux-"$(uname -m)".tar.gz --directory "$source/troupe" --strip-components 1
