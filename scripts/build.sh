# Shared functions, sourced by the other scripts.
#
#   ensure_packages [PACKAGE...]   installs missing Debian packages
#   build PRESET [TARGET...]       configures if necessary, then builds
#   handle_help "$@"               on --help, prints the script's header comment and exits
#
# TROUPE_JOBS (default: 2) is the number of parallel compile jobs. If CI is set, warnings are errors.

packages="g++ cmake ninja-build libcaf-dev rapidjson-dev libcli11-dev libfmt-dev libspdlog-dev libxxhash-dev \
libboost-dev libisal-dev liblzf-dev libzstd-dev libssl-dev zlib1g-dev liblua5.1-0-dev libjemalloc-dev doctest-dev \
librapidcheck-dev redis-tools"
root=$(cd "$(dirname "$0")/.." && pwd)

handle_help() {
  case ${1:-} in
    -h | --help)
      sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"
      exit 0
      ;;
  esac
}

is_installed() {
  dpkg-query -W -f '${Status}' "$1" 2>/dev/null | grep -q 'ok installed'
}

# Installs the build dependencies and the given packages. Does nothing without dpkg and apt-get; CMake then reports
# missing dependencies.
ensure_packages() {
  command -v dpkg-query >/dev/null 2>&1 && command -v apt-get >/dev/null 2>&1 || return 0
  missing=""
  for package in $packages "$@"; do
    is_installed "$package" || missing="$missing $package"
  done
  [ -n "$missing" ] || return 0
  if [ "$(id -u)" -eq 0 ]; then
    as_root=""
  elif command -v sudo >/dev/null 2>&1 && sudo -n true 2>/dev/null; then
    as_root="sudo"
  elif command -v sudo >/dev/null 2>&1 && [ -t 0 ]; then
    as_root="sudo"
  else
    echo "Packages are missing. Run this as root, then try again: apt-get update && apt-get install -y$missing" >&2
    return 1
  fi
  echo "Installing:$missing" >&2
  # shellcheck disable=SC2086  # word splitting is intended
  { $as_root apt-get update -qq && DEBIAN_FRONTEND=noninteractive $as_root apt-get install -y -qq $missing; } \
    >/tmp/troupe-apt.$$ 2>&1 || {
    tail -n 5 /tmp/troupe-apt.$$ >&2
    rm -f /tmp/troupe-apt.$$
    echo "Installation failed. Run this as root, then try again: apt-get update && apt-get install -y$missing" >&2
    return 1
  }
  rm -f /tmp/troupe-apt.$$
}

build() {
  command -v cmake >/dev/null 2>&1 || {
    echo "Troupe needs CMake 3.22 or later. Its dependencies, by their Debian names: $packages" >&2
    return 1
  }
  preset=$1
  shift
  directory=$root/build/$preset
  cached=$(sed -n 's/^TROUPE_WERROR:BOOL=//p' "$directory/CMakeCache.txt" 2>/dev/null || true)
  # Keep the cached setting: changing it would recompile everything.
  werror=${cached:-OFF}
  [ -z "${CI:-}" ] || werror=ON
  if [ ! -f "$directory/build.ninja" ] || [ "$cached" != "$werror" ]; then
    (cd "$root" && cmake --preset "$preset" -DTROUPE_WERROR=$werror) >&2 || return 1
  fi
  [ $# -eq 0 ] || set -- --target "$@"
  (cd "$root" && cmake --build --preset "$preset" -j "${TROUPE_JOBS:-2}" "$@") >&2
}
