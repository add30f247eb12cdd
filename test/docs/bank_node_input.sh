#!/bin/sh
# Checks that the example bank_node, whose path is the argument, misreads neither its members nor a command.
set -eu
program=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
self=a=127.0.0.1:7109
status=0

# expect TEXT MEMBERS [COMMAND]
expect() {
  output=$(printf '%s' "${3:-}" | "$program" a data "$2" 2>&1) || true
  case $output in
    *"$1"*) ;;
    *)
      echo "with $2 and '${3:-}', expected '$1', but got: $output"
      status=1
      ;;
  esac
  rm -rf data
}

expect 'is not NAME=HOST:PORT' "$self,b:127.0.0.1:7110"
expect 'is not NAME=HOST:PORT' "$self,"
expect 'is not HOST:PORT' "$self,b="
expect 'is listed twice' "a=127.0.0.1:7110,$self"
expect 'invalid amount' "$self" 'DEPOSIT ann 1O0'
expect 'invalid amount' "$self" 'DEPOSIT ann -5'
expect 'takes one argument' "$self" 'backup my file'
expect 'done' "$self" 'DEPOSIT ann 100'
exit $status
