# A stand-in for Kubernetes that runs the rendered Helm chart. Sourced by scripts/pods, after netns.sh.
#
# A pod has its own network and process namespaces, a read-only root, and the user, command, environment and mounts of
# its manifest. Volumes are directories in $work_dir/volumes. DNS is /etc/hosts.

namespace="test"

# render [HELM_OPTION...]
render() {
  helm template troupe "$root/deploy/helm" --namespace $namespace --set backup.enabled=true,backup.keep=2 "$@" |
    /usr/bin/python3 -c 'import json, sys, yaml; json.dump([*filter(None, yaml.safe_load_all(sys.stdin))], sys.stdout)' \
      >"$work_dir/manifests.json"
}

# manifest KIND FILTER
manifest() { jq --raw-output ".[] | select(.kind == \"$1\") | $2" "$work_dir/manifests.json"; }

pods() { seq -f troupe-%g 0 $(($(manifest StatefulSet .spec.replicas) - 1)); }
pod_host() { echo "$1.$(cat "$work_dir/subdomain").$namespace.svc.cluster.local"; }

# Checks what this stand-in assumes, and installs the Secrets.
install_release() {
  render
  manifest StatefulSet .spec.serviceName >"$work_dir/subdomain"
  [ "$(manifest StatefulSet .spec.podManagementPolicy)" = Parallel ]
  [ "$(manifest Service 'select(.spec.clusterIP == "None" and .spec.publishNotReadyAddresses) | .metadata.name')" = \
    "$(cat "$work_dir/subdomain")" ]
  for secret in $(manifest Secret .metadata.name); do
    mkdir -p "$work_dir/secrets/$secret"
    manifest Secret "select(.metadata.name == \"$secret\") | .data | to_entries[] | .key + \" \" + .value" |
      while read -r key value; do
        echo "$value" | base64 -d >"$work_dir/secrets/$secret/$key"
      done
    update_secret "$secret"
  done
  cp "$work_dir/secrets/troupe-password/password" "$work_dir/password"
}

fs_group() { manifest StatefulSet .spec.template.spec.securityContext.fsGroup; }

# update_secret NAME: publishes $work_dir/secrets/NAME as the kubelet does, by replacing a symbolic link.
update_secret() (
  mkdir -p "$work_dir/volumes/$1"
  cd "$work_dir/volumes/$1"
  version=..$(date +%s%N)
  install -D -m 440 -g "$(fs_group)" -t "$version" "$work_dir/secrets/$1"/*
  ln -s "$version" ..new
  mv -T ..new ..data
  for file in "$version"/*; do
    [ -L "${file##*/}" ] || ln -s "..data/${file##*/}" .
  done
)

# Turns a pod's spec into the arguments of bwrap, quoted for the shell.
# shellcheck disable=SC2016  # a jq program
sandbox_arguments='
  . as $spec | .containers[0] as $container
  | ($container.env // [] | map({(.name): (.value // {"metadata.name": $pod}[.valueFrom.fieldRef.fieldPath])}) | add // {})
    as $env
  | [($container.volumeMounts[] | . as $mount
      | first(($spec.volumes[] | select(.name == $mount.name) | .secret.secretName // .persistentVolumeClaim.claimName),
              "\(.name)-\($pod)") as $volume
      | (if .readOnly then "--ro-bind" else "--bind" end), "\($volumes)/\($volume)", .mountPath),
     (select($container.securityContext.readOnlyRootFilesystem) | "--remount-ro", "/"),
     ($env | to_entries[] | "--setenv", .key, .value),
     (.securityContext | "setpriv", "--reuid=\(.runAsUser)", "--regid=\(.runAsGroup)", "--groups=\(.fsGroup)"),
     ($container.command + ($container.args // []) | .[] | gsub("\\$\\((?<name>\\w+)\\)"; $env[.name]))]
  | @sh'

# run_container POD KIND SPEC_PATH: runs until the container exits.
run_container() {
  pod=$1
  eval "set -- $(manifest "$2" "$3" | jq -r --arg pod "$pod" --arg volumes "$work_dir/volumes" "$sandbox_arguments")"
  in_netns "$pod" bwrap --unshare-pid --as-pid-1 --unshare-uts --hostname "$pod" --info-fd 3 \
    --cap-drop ALL --cap-add CAP_SETUID --cap-add CAP_SETGID \
    --ro-bind /usr /usr --symlink usr/bin /bin --symlink usr/lib /lib --symlink usr/lib64 /lib64 --proc /proc --dev /dev \
    --dir /etc --dir /opt --dir /run/troupe --dir /var/lib --ro-bind /etc/hosts /etc/hosts \
    --ro-bind "$work_dir/troupe-server" /opt/troupe-server --clearenv --setenv PATH /opt:/usr/bin "$@" \
    3>"$work_dir/$pod.info" >>"$work_dir/$pod.log" 2>&1
}

# Like an ext4 volume under fsGroup.
create_volume() { install -d -g "$(fs_group)" -m 2775 "$work_dir/volumes/$1" "$work_dir/volumes/$1/lost+found"; }

# Every pod gets an address that no pod has had.
next_address() {
  echo >>"$work_dir/addresses"
  echo "10.77.0.$(($(wc -l <"$work_dir/addresses") + 10))"
}

# start_pod POD [ADDRESS]: does not publish its name. Containers are not restarted, so that any crash fails the test.
start_pod() {
  echo "${2:-$(next_address)}" >"$work_dir/$1.address"
  create_netns "$1" "$(cat "$work_dir/$1.address")"
  create_volume "data-$1"
  start_container "$1"
}

start_container() {
  rm -f "$work_dir/$1.info" "$work_dir/$1.status"
  (
    run_container "$1" StatefulSet .spec.template.spec && status=0 || status=$?
    echo $status >"$work_dir/$1.status"
  ) &
  wait_until grep -qs '}' "$work_dir/$1.info"
  jq '."child-pid"' "$work_dir/$1.info" >"$work_dir/$1.pid"
}

publish() { set_host "$(pod_host "$1")" "$(cat "$work_dir/$1.address")"; }
unpublish() { set_host "$(pod_host "$1")"; }

# exits_with POD STATUS
exits_with() {
  wait_until test -s "$work_dir/$1.status"
  [ "$(cat "$work_dir/$1.status")" = "$2" ] || fail "$1 exited with status $(cat "$work_dir/$1.status")"
}

terminate_pod() {
  signal TERM "$1"
  exits_with "$1" 0
  delete_netns "$1"
  unpublish "$1"
}

# As when its machine loses power. The name keeps the old address.
destroy_pod() {
  delete_netns "$1"
  signal KILL "$1"
  exits_with "$1" 137
}

# probe POD startupProbe|livenessProbe|readinessProbe
probe() {
  url=$(manifest StatefulSet ".spec.template.spec.containers[0] | .$2.httpGet as \$get
    | \"\(.ports[] | select(.name == \$get.port) | .containerPort)\(\$get.path)\"")
  curl --silent --fail --noproxy '*' --max-time 2 --output /dev/null "http://$(cat "$work_dir/$1.address"):$url"
}

# run_job KIND SPEC_PATH
run_job() {
  create_netns job "$(next_address)"
  run_container job "$@" || fail "the $1 failed: $(tail -n 3 "$work_dir/job.log")"
  delete_netns job
}

fail() {
  echo "$*" >&2
  exit 1
}
