# What only the server needs to install. Sourced by scripts/build.sh.
# shellcheck shell=sh disable=SC2034,SC2154

server_libraries="libspdlog-dev liblzf-dev libssl-dev liblua5.1-0-dev libjemalloc-dev"
server_packages="$server_libraries redis-tools"
server_test_packages="iproute2"
