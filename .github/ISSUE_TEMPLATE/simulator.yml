name: Simulator failure
description: A scenario or chaos run fails unexpectedly
labels: [bug]
body:
  - type: input
    id: command
    attributes:
      label: Command, including the seed
      description: Runs on virtual time are reproducible from the seed.
      placeholder: troupe-sim chaos --seed 4711 --runs 1
    validations: {required: true}
  - type: input
    id: version
    attributes:
      label: Commit, or output of `troupe-sim --version`
    validations: {required: true}
  - type: textarea
    id: outcome
    attributes:
      label: Actual and expected output
      render: text
    validations: {required: true}
  - type: textarea
    id: trace
    attributes:
      label: Trace
      description: >-
        Needed for runs with --real, which are not deterministic, and for runs of your own replica.
        Add `--trace run.jsonl` to the command, compress the files, and attach them here.
