# A three-node cluster on one machine, on the ports 7001 to 7003:
#
#   docker compose --file server/deploy/compose.yaml up --build --wait
#   docker compose --file server/deploy/compose.yaml exec alpha troupe-admin status
#   export REDISCLI_AUTH=$(docker compose --file server/deploy/compose.yaml exec -T alpha cat /run/troupe/password)
#   redis-cli -p 7001 troupe members
#
# The dashboards are on the ports 8001 to 8003, for the user `default`. `down --volumes` deletes all data.
# To upgrade one node at a time, see server/docs/operating/upgrade.md.
name: troupe

x-node: &node
  image: troupe:${TROUPE_TAG:-0.8.0-dev}
  pull_policy: never # the service `secrets` builds it
  depends_on:
    secrets: {condition: service_completed_successfully}
  environment:
    TROUPE_INITIAL_CLUSTER: alpha=alpha:16379,beta=beta:16379,gamma=gamma:16379
    TROUPE_PEER_CERTS: /run/troupe/peers
    TROUPE_PASSWORD_FILE: /run/troupe/password
    TROUPE_HTTP_PORT: "8080"
  healthcheck:
    test: # the image has no HTTP client
      - CMD
      - bash
      - -c
      - exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3 | grep ' 200 '
    interval: 5s
    timeout: 3s
    start_period: 60s
  restart: unless-stopped
  stop_grace_period: 40s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Generates the peer certificates and the password, once.
  secrets:
    image: troupe:0.8.0-dev
    pull_policy: build
    build: {context: ../.., dockerfile: server/deploy/Containerfile}
    user: root
    network_mode: none
    entrypoint:
      - sh
      - -ec
      - |
        cd /run/troupe
        [ -s peers/gamma.key ] || troupe-admin certificates peers alpha beta gamma
        [ -s password ] || (umask 077 && od -An -N16 -tx8 /dev/urandom | tr -d ' ' >password)
        chown -R troupe:troupe .
    volumes: ["secrets:/run/troupe"]

  # --advertise is the address that Sentinel and Cluster clients are told. For clients in other containers, remove it.
  alpha:
    <<: *node
    command: [--name, alpha, --advertise, "127.0.0.1:7001"]
    ports: ["127.0.0.1:7001:6379", "127.0.0.1:8001:8080"]
    volumes: ["alpha:/var/lib/troupe", "secrets:/run/troupe:ro"]
  beta:
    <<: *node
    command: [--name, beta, --advertise, "127.0.0.1:7002"]
    ports: ["127.0.0.1:7002:6379", "127.0.0.1:8002:8080"]
    volumes: ["beta:/var/lib/troupe", "secrets:/run/troupe:ro"]
  gamma:
    <<: *node
    command: [--name, gamma, --advertise, "127.0.0.1:7003"]
    ports: ["127.0.0.1:7003:6379", "127.0.0.1:8003:8080"]
    volumes: ["gamma:/var/lib/troupe", "secrets:/run/troupe:ro"]

volumes:
  alpha:
  beta:
  gamma:
  secrets:
