# Runs one command of this repository in a Debian container, as root. The scripts install what they need.
name: run
on:
  workflow_call:
    inputs:
      command: {type: string, required: true}
      debian: {type: string, default: "12"}
      compiler: {type: string, default: g++} # or clang++
      tarball: {type: string, default: ""} # keeps that of this processor as an artifact

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    container:
      image: debian:${{ inputs.debian }}
      options: --privileged # server/scripts/faults creates network namespaces and mounts
    env:
      CXX: ${{ inputs.compiler }}
      CCACHE_DIR: /tmp/ccache
      DEBIAN_FRONTEND: noninteractive
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates ccache git
      - if: inputs.compiler == 'clang++'
        run: apt-get install -y -qq clang
      - if: contains(inputs.command, '--marked') || contains(inputs.command, 'other-toolchain') # for conda-forge
        uses: mamba-org/setup-micromamba@v2
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # scripts/lint --new and --recent need the history
      - uses: actions/cache@v4
        with:
          path: /tmp/ccache
          key: ccache-${{ inputs.debian }}-${{ inputs.compiler }}-${{ inputs.command }}-${{ github.sha }}
          restore-keys: ccache-${{ inputs.debian }}-${{ inputs.compiler }}-${{ inputs.command }}-
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ inputs.command }}
      - if: inputs.tarball != ''
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.tarball }}
          path: build/packages/troupe-*-${{ inputs.tarball }}.tar.gz
          if-no-files-found: error
