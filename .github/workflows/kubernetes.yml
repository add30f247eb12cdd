# Runs server/scripts/kubernetes on kind. This workflow has never run;
# server/docs/kubernetes.md says on what the script has.
name: kubernetes
on:
  schedule: [{cron: "47 3 * * 6"}]
  workflow_dispatch:

jobs:
  kind:
    runs-on: ubuntu-latest # has docker, kind, kubectl and helm
    timeout-minutes: 240
    env:
      TROUPE_IMAGE: troupe:test
      TROUPE_OLD_IMAGE: troupe:previous
      TROUPE_REMOTE: s3:backups/test
      TROUPE_RCLONE_ENV: /tmp/rclone.env
      TROUPE_POWER_OFF: docker kill
      TROUPE_POWER_ON: docker start
    steps:
      - uses: actions/checkout@v7
      - run: git archive HEAD | docker build --tag "$TROUPE_IMAGE" --file server/deploy/Containerfile -
      - name: Build the image of the previous release
        run: |
          root=$PWD && . server/scripts/previous_release.sh && extract_old_release /tmp/old
          docker build --tag "$TROUPE_OLD_IMAGE" --file /tmp/old/server/deploy/Containerfile /tmp/old
      - name: Start Kubernetes
        run: |
          kind create cluster --wait 5m --config - <<END
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
          kind load docker-image "$TROUPE_IMAGE" "$TROUPE_OLD_IMAGE"
      - name: Start an S3 server
        run: |
          docker run --detach --name s3 --network kind --env AWS_ACCESS_KEY_ID=key --env AWS_SECRET_ACCESS_KEY=secret \
            chrislusf/seaweedfs:4.18 server -s3 -ip.bind 0.0.0.0 -master.telemetry=false -master.volumeSizeLimitMB 64
          address=$(docker inspect --format '{{.NetworkSettings.Networks.kind.IPAddress}}' s3)
          printf 'RCLONE_CONFIG_S3_%s\n' TYPE=s3 PROVIDER=SeaweedFS "ENDPOINT=http://$address:8333" \
            ACCESS_KEY_ID=key SECRET_ACCESS_KEY=secret >"$TROUPE_RCLONE_ENV"
      - run: server/scripts/kubernetes
