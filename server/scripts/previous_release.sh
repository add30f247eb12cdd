# The release from which server/scripts/upgrade and server/scripts/kubernetes upgrade. Sourced after scripts/build.sh.
# shellcheck shell=bash disable=SC2034,SC2154

old_release=06986f15
old_commit=06986f1517162365b8951fa91cac1af521210b4c
old_cluster_version=8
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

# Builds its programs once, unless TROUPE_OLD_BIN names them, and describes it to the harness in the environment.
provide_old_release() {
  local tree=$root/build/troupe-$old_release
  if [[ -z ${TROUPE_OLD_BIN:-} && ! (-x $tree/build/release/bin/troupe-server && -x $tree/build/release/bin/troupe-admin) ]]; then
    extract_old_release "$tree" ||
      { echo "$0: cannot fetch release $old_release. Build it elsewhere, and set TROUPE_OLD_BIN." >&2 && exit 1; }
    # Warnings are no errors, because this code can no longer be changed.
    CI='' root=$tree build release troupe-admin troupe-server
  fi
  TROUPE_OLD_BIN=$(realpath "${TROUPE_OLD_BIN:-$tree/build/release/bin}")
  export TROUPE_OLD_BIN TROUPE_CLUSTER_VERSIONS="$old_cluster_version $new_cluster_version"
}

# Whether an upgrade to this tree raises the cluster version. Only then is it ever too late to go back.
version_rises() { [ "$new_cluster_version" -gt "$old_cluster_version" ]; }
too_late_message="this binary supports version $old_cluster_version, but the cluster uses version $new_cluster_version"
