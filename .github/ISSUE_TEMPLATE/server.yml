name: Server bug
description: troupe-server loses, duplicates or rejects requests, crashes, or behaves differently from Redis
labels: [bug]
body:
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce, actual result and expected result
      description: Include the exact commands if possible.
      placeholder: |
        redis-cli set colour blue
        redis-cli strlen colour
      render: text
    validations: {required: true}
  - type: input
    id: version
    attributes:
      label: Output of `troupe-server --version`, and the number of nodes
    validations: {required: true}
  - type: textarea
    id: log
    attributes:
      label: Server logs
      description: "For the systemd service: `journalctl -u troupe`"
      render: text
  - type: textarea
    id: trace
    attributes:
      label: Trace
      description: >-
        If the problem recurs, `redis-cli troupe trace 5` records five seconds and prints the file locations.
        **Traces contain keys and values.** Attach them only if that data can be made public.
