# Checks that every change must pass.
name: check
on:
  push: {branches: [main]}
  pull_request:

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        group: [core, server, lint]
    uses: ./.github/workflows/run.yml
    with: {command: ".ci/run ${{ matrix.group }}"}
  # The jobs above use Debian 12, with Redis 7.0. Debian 13 has newer libraries, and Redis 8.0.
  debian-13:
    strategy:
      fail-fast: false
      matrix:
        compiler: [g++, clang++-22]
    uses: ./.github/workflows/run.yml
    with: {command: scripts/run && scripts/test && server/scripts/test, debian: "13", compiler: "${{ matrix.compiler }}"}
