# What only the server needs to install. Sourced by scripts/build.sh.
# shellcheck shell=sh disable=SC2034,SC2154

server_libraries="libspdlog-dev liblzf-dev libssl-dev liblua5.1-0-dev libjemalloc-dev"
server_packages="$server_libraries redis-tools"
server_test_packages="iproute2"

# Installs Node.js, and the libraries that server/test/clients/package-lock.json lists.
install_node_clients() (
  command -v node >/dev/null 2>&1 || ensure_packages nodejs
  command -v npm >/dev/null 2>&1 || ensure_packages npm
  cd "$root/server/test/clients" || exit
  cmp -s package-lock.json node_modules/.troupe-lock || {
    npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
    cp package-lock.json node_modules/.troupe-lock
  }
)
