# Checks that are too slow to run on every change.
name: weekly
on:
  schedule: [{cron: "17 3 * * 6"}]
  workflow_dispatch:

jobs:
  weekly:
    strategy:
      fail-fast: false
      matrix:
        command:
          - .ci/server
          - .ci/without-server
          - .ci/other-toolchain
          - scripts/test asan
          - server/scripts/test asan
          - scripts/test tsan
          - server/scripts/test tsan
          - scripts/stress
          - scripts/fuzz 600
          - scripts/lint
          - scripts/mutants
          - scripts/sweep protocol/raft --max-survivors 19
          - scripts/run chaos --runs 100000 --jobs 2
          - scripts/run chaos --runs 20000 --jobs 2 --durable
          - scripts/run chaos --runs 20000 --jobs 2 --server
          - scripts/run chaos --runs 10000 --jobs 2 --server --shards 3
          - server/scripts/faults 1200
          - TROUPE_READ_CONSISTENCY=lease server/scripts/faults 600
          - server/scripts/faults --limits 600
          - server/scripts/faults --shards 600 5461
          - server/scripts/faults --lose-shard 30
          # A control group of version 2 can limit its children only if it has no processes of its own.
          - >-
            mkdir /sys/fs/cgroup/init && xargs -n 1 </sys/fs/cgroup/cgroup.procs >/sys/fs/cgroup/init/cgroup.procs || true;
            TROUPE_CGROUP=/sys/fs/cgroup server/scripts/survival all --generated 200
          - TROUPE_JOBS=1 server/scripts/survival --node-size 1280 'ulimit/*'
          - server/scripts/job-queues --rate 25 sidekiq celery rq bullmq
          - server/scripts/job-queues --through sentinel --kills 0 --pauses 0 --transfers 15 --restarts 15
          - server/scripts/harness --marked # includes the tests of server/scripts/upgrade
          - server/scripts/bench speed --rounds 1 --seconds 0.2
          - apt-get install -y -qq --no-install-recommends prometheus && scripts/page monitoring
          - scripts/page firefox
          - scripts/package
    uses: ./.github/workflows/run.yml
    with: {command: "${{ matrix.command }}"}
  container:
    strategy:
      matrix: {runner: [ubuntu-24.04, ubuntu-24.04-arm]}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - run: .ci/container docker
  arm64: # no release of Debian has the cross compiler
    uses: ./.github/workflows/run.yml
    with: {command: scripts/package --arm64 --try, debian: forky}
  languages: # Debian 12's Go is too old
    uses: ./.github/workflows/run.yml
    with: {command: scripts/replay-languages, debian: "13"}
