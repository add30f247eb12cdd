# Runs one command of this repository in a Debian container, as root, with the toolchain of scripts/toolchain. The
# scripts install what else they need.
name: run
on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      debian: {type: string, default: "12"}
      compiler: {type: string, default: g++} # or clang++-22
      runner: {type: string, default: ubuntu-latest}
      tarball: {type: string, default: ""} # keeps that of this processor as an artifact

jobs:
  run:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 350
    container:
      image: debian:${{ inputs.debian }}
      options: --privileged # server/scripts/faults creates network namespaces and mounts
    env:
      CXX: ${{ inputs.compiler }}
      CCACHE_DIR: /tmp/ccache
      CCACHE_COMPILERCHECK: "%compiler% --version" # the default is its file's time, which differs in each run
      DEBIAN_FRONTEND: noninteractive
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates ccache git
      - if: inputs.compiler == 'clang++-22'
        run: apt-get install -y -qq clang-22
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # scripts/lint --new needs the history
      - run: scripts/toolchain /usr/local
      - uses: actions/cache@v6
        with:
          path: /tmp/ccache
          key: ccache-${{ runner.arch }}-${{ inputs.debian }}-${{ inputs.compiler }}-${{ inputs.command }}-${{ github.sha }}
          restore-keys: ccache-${{ runner.arch }}-${{ inputs.debian }}-${{ inputs.compiler }}-${{ inputs.command }}-
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ inputs.command }}
      - if: inputs.tarball != ''
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.tarball }}
          path: build/packages/troupe-*-${{ inputs.tarball }}.tar.gz
          if-no-files-found: error
