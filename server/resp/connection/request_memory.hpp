#pragma once
// What a request makes a node keep, in bytes. The tests compare these figures with the heap.

#include "server/cluster/log_payload.hpp"
#include "server/resp/wire/parser.hpp"

namespace troupe::resp {

/// The place of a request in its client's reply queue, in a batch, and in the router's queues.
inline constexpr std::size_t request_overhead_bytes = 1'000;

/// Of a `troupe::command` with these arguments.
inline std::size_t command_memory(arg_span args) {
  auto bytes = args.size_bytes();
  for (const auto arg : args)
    bytes += arg.size();
  return bytes;
}

/// Of the router's queues for a command such as BLPOP, if each argument is a key.
inline std::size_t blocking_memory(arg_span args) {
  constexpr std::size_t bytes_per_key = 350;
  return args.size() * bytes_per_key + 2 * command_memory(args);
}

/// Of an operation that a local command submits.
inline std::size_t operation_memory(const cluster::operation& operation) {
  auto bytes = cluster::size_of(operation);
  if (const auto* const watch = std::get_if<cluster::watch_keys>(&operation))
    bytes += watch->keys.args().size_bytes();
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&operation)) {
    // Twice, because the vectors have spare capacity, and EXEC may keep the transaction too.
    bytes +=
        2 * std::span(transaction->watched).size_bytes() + 2 * std::span(transaction->commands).size_bytes();
    for (const auto& queued : transaction->commands)
      bytes += queued.command.args().size_bytes();
  }
  return bytes;
}

} // namespace troupe::resp
