# Shared functions, sourced by the other scripts.
#
#   ensure_packages [PACKAGE...]   installs missing Debian packages
#   ensure_node_modules FOLDER     installs the npm packages of that folder of the repository
#   build PRESET [TARGET...]       configures if necessary, then builds
#   build_programs PARTS TARGET... does both for the release, unless TROUPE_BIN names a directory with the programs
#   include_server                 adds the server to `parts`, unless the folder server/ is missing
#   run_tests ARGUMENT...          builds and runs the server's tests if `parts` has it, and otherwise all others
#   handle_help "$@"               on --help, prints the script's header comment and exits
#
# `parts` selects what the first two include besides the replica and the simulator: `server`, `tests`, or both.
# The default is `tests`, and both for the scripts in server/.
# `jobs` is the number of parallel jobs: TROUPE_JOBS, or else one per core, as far as the memory allows.
# If CI is set, warnings are errors.
# shellcheck shell=sh disable=SC1091,SC2034,SC2120  # without server/, its file and its callers are missing

base_libraries="libcaf-dev rapidjson-dev libcli11-dev libfmt-dev libxxhash-dev libboost-dev libisal-dev libzstd-dev \
libedit-dev"
base_packages="libc6-dev ninja-build $base_libraries"
node_packages="libssl-dev openssl"
test_packages="doctest-dev librapidcheck-dev zlib1g-dev python3 $node_packages"
root=$(cd "$(dirname "$0")/.." && { [ -f third_party.cmake ] || cd ..; } && pwd) # also from server/scripts
parts=tests server_libraries='' server_packages='' server_test_packages=''
# shellcheck source=server/scripts/packages.sh
[ ! -d "$root/server" ] || . "$root/server/scripts/packages.sh"

include_server() {
  [ ! -d "$root/server" ] || parts="server tests"
}
[ "$(cd "$(dirname "$0")/.." && pwd)" != "$root/server" ] || include_server

# Prints the least of the arguments that are positive numbers, or 1 if there is none.
least_of() {
  least=
  for number in "$@"; do
    if [ "$number" -gt 0 ] 2>/dev/null && [ "$number" -lt "${least:-$((number + 1))}" ]; then
      least=$number
    fi
  done
  echo "${least:-1}"
}

# The largest translation units need about 2 GiB. A container's limits count as well as the machine's.
default_jobs() {
  quota=max period=1 limit=max
  { read -r quota period </sys/fs/cgroup/cpu.max; read -r limit </sys/fs/cgroup/memory.max; } 2>/dev/null || true
  [ "$quota" = max ] || quota=$(((quota + period - 1) / period))
  [ "$limit" = max ] || limit=$((limit >> 10))
  available=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB/\1/p' /proc/meminfo 2>/dev/null || true)
  by_memory=$(($(least_of "$available" "$limit") >> 21))
  least_of "$(nproc 2>/dev/null || true)" "$quota" $((by_memory > 0 ? by_memory : 1))
}
jobs=${TROUPE_JOBS:-$(default_jobs)}

has_part() {
  case " $parts " in *" $1 "*) ;; *) return 1 ;; esac
}

required_packages() {
  echo "$base_packages"
  ! has_part server || echo "$server_packages"
  ! has_part tests || echo "$test_packages"
  ! has_part tests || ! has_part server || echo "$server_test_packages"
}

# Prints the header comment of a script.
print_help() {
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$1"
}

handle_help() {
  case ${1:-} in
    -h | --help)
      print_help "$0"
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
  for package in $(required_packages) "$@"; do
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

# require_tool COMMAND NAME: for the tools of which Debian has only older versions. CMake and npm check the versions.
require_tool() {
  command -v "$1" >/dev/null 2>&1 || {
    echo "Troupe needs $2, but $1 is not on the PATH: see docs/installing.md#the-toolchain." >&2
    return 1
  }
}

# Installs exactly the locked versions, without running their install scripts.
ensure_node_modules() (
  require_tool npm "Node.js 26" || exit
  cd "$root/$1" || exit
  cmp -s package-lock.json node_modules/.troupe-lock ||
    { npm ci --engine-strict --ignore-scripts --no-audit --no-fund --loglevel=error &&
      cp package-lock.json node_modules/.troupe-lock; }
)

# keep_or_enable OPTION CONDITION...: adds a CMake option to `options`, and clears `is_configured` if it changes.
keep_or_enable() {
  option=$1
  shift
  if grep -qs "^$option:[A-Z]*=ON$" "$directory/CMakeCache.txt"; then
    options="$options -D$option=ON"
  elif "$@"; then
    options="$options -D$option=ON"
    is_configured=no
  else
    options="$options -D$option=OFF"
  fi
}

build() {
  require_tool cmake "CMake 4.4 and GCC 16" || return 1
  preset=$1
  shift
  directory=$root/build/$preset
  # Options are only ever turned on. Turning one off would recompile everything, or drop targets that are in use.
  options=""
  is_configured=yes
  [ -f "$directory/build.ninja" ] || is_configured=no
  keep_or_enable TROUPE_WERROR [ -n "${CI:-}" ]
  keep_or_enable TROUPE_BUILD_SERVER has_part server
  keep_or_enable TROUPE_BUILD_TESTS has_part tests
  # shellcheck disable=SC2086  # word splitting is intended
  [ $is_configured = yes ] || (cd "$root" && cmake --preset "$preset" $options) >&2 || return 1
  [ $# -eq 0 ] || set -- --target "$@"
  (cd "$root" && cmake --build --preset "$preset" -j "$jobs" "$@") >&2
}

# The test replicas get the system's Python. A wrapper such as pyenv's starts dozens of processes before each of them.
use_system_python() {
  [ -x /usr/bin/python3 ] || return 0
  mkdir -p "$root/build/python" && ln -sf /usr/bin/python3 "$root/build/python/"
  PATH=$root/build/python:$PATH
}

build_programs() {
  [ -z "${TROUPE_BIN:-}" ] || return 0
  parts=$1
  shift
  ensure_packages
  build release "$@"
}

run_tests() {
  units=''
  [ "${1:-}" != units ] || { units=units && shift; }
  preset=${1:-release}
  [ $# -eq 0 ] || shift
  case $preset in
    release | dev | asan | tsan) ;;
    *)
      echo "$0: unknown preset \"$preset\"; expected release, dev, asan or tsan" >&2
      exit 2
      ;;
  esac
  if has_part server; then
    selection="-L server" target=${units:+server_units}
  else
    selection="-LE server" target=${units:-app/all test/all} # the build may have the server from an earlier call
  fi
  if [ "$preset" = dev ]; then ensure_packages ccache mold; else ensure_packages; fi
  # shellcheck disable=SC2086  # word splitting is intended
  build "$preset" $target
  cd "$root" || exit
  use_system_python
  # Two CTest slots per core: see scripts/cmake/testing.cmake.
  # shellcheck disable=SC2086
  ctest --preset "$preset" -j $((2 * jobs)) ${units:+-L unit} $selection "$@" || {
    status=$?
    # Repeat the output of the failed tests, because a CI service may keep only the end of its log.
    sed -n '/^[0-9/]* Testing: /h; /^Output:$/,/^<end of output>$/H; /^Test Failed\.$/{g;p;}' \
      "build/$preset/Testing/Temporary/LastTest.log" | cut -c 1-300 | tail -n 80
    exit $status
  }
}
