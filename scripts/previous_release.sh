# The release from which scripts/upgrade and scripts/kubernetes upgrade. Sourced after build.sh.
# shellcheck shell=bash disable=SC2034,SC2154

old_release=0.3.0
old_commit=a78655162fed55ba98bbd744a26e8a570aadd287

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

# An invalid form of a new command, whose error shows whether the cluster version has risen.
version_probe=(msetex 0 key value) before_rise="unknown command" after_rise="invalid numkeys"
too_late_message="this binary supports version 3, but the cluster uses version 4"
