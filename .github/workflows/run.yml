# Runs one command of this repository in Debian 12, as root. The scripts install what they need.
name: run
on:
  workflow_call:
    inputs:
      command: {type: string, required: true}

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    container:
      image: debian:12
      options: --privileged # scripts/faults makes network namespaces and mounts
    env:
      CMAKE_CXX_COMPILER_LAUNCHER: ccache
      CCACHE_DIR: /tmp/ccache
      CCACHE_SLOPPINESS: pch_defines,time_macros,include_file_mtime,include_file_ctime
      DEBIAN_FRONTEND: noninteractive
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates ccache git
      - uses: actions/checkout@v4
        with: {fetch-depth: 100} # scripts/lint --recent looks at the last commits
      - uses: actions/cache@v4
        with:
          path: /tmp/ccache
          key: ccache-${{ inputs.command }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.command }}-
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ inputs.command }}
