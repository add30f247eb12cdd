# The release from which scripts/upgrade and scripts/kubernetes upgrade. Sourced after build.sh.
# shellcheck shell=bash disable=SC2034,SC2154

old_release=0.4.0
old_commit=31695d28ea178ee931914a3a452b0fecf100ffa9
old_cluster_version=4
new_cluster_version=$(sed -n 's/.* latest_cluster_version = \([0-9]*\);$/\1/p' "$root/server/cluster/versions.hpp")
: "${new_cluster_version:?cannot be read from the sources}"

# extract_old_release DIRECTORY [PATH...]: fetches its commit first if this clone lacks it.
extract_old_release() {
  local depth=()
  if ! git -C "$root" cat-file -e "$old_commit" 2>/dev/null; then
    [ "$(git -C "$root" rev-parse --is-shallow-repository 2>/dev/null)" != true ] || depth=(--depth 1)
    git -C "$root" fetch --quiet "${depth[@]}" origin "$old_commit" || return
  fi
  mkdir -p "$1"
  git -C "$root" archive "$old_commit" "${@:2}" | tar -x -C "$1"
}

# Whether an upgrade to this tree raises the cluster version. Only then is it ever too late to go back.
version_rises() { [ "$new_cluster_version" -gt "$old_cluster_version" ]; }
too_late_message="this binary supports version $old_cluster_version, but the cluster uses version $new_cluster_version"
