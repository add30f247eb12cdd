#pragma once
// What a reply means. The server decides by this; the reply's bytes are only for the client.

#include "server/cluster/pop_id.hpp"
#include "server/cluster/shards/slot_table.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::cluster {

namespace outcomes {

struct succeeded {};

/// The reply is an error.
struct failed {
  static constexpr std::size_t max_code_bytes = 255; ///< a script can make up its own code

  /// @param message  begins with its code
  explicit failed(std::string_view message)
      : code(message.substr(0, max_code_bytes).substr(0, message.find_first_of(" \r"))) {}

  bool is_out_of_memory() const { return code == "OOM"; }
  bool is_wrong_type() const { return code == "WRONGTYPE"; }

  std::string code; ///< Redis's error code, such as `ERR`
};

/// A watched key has changed, so no command of the transaction has run.
struct transaction_aborted {};

/// The reply is an array with one element for each command.
struct transaction_executed {
  std::map<std::size_t, failed> failures{}; ///< by position in that array
};

/// Of `watch_keys`: one for each key, and 0 for an absent key that has none yet.
struct key_versions {
  std::vector<std::uint64_t> versions{};
};

/// Of `check_no_writes`.
struct scripts_checked {
  bool are_read_only = false;
};

/// The request has had no effect, because this shard does not serve the slot of its keys. The reply's bytes
/// are a placeholder: only the client's node knows where to send the client.
struct misdirected {
  hash_slot slot = 0;
  /// The client has not chosen the shard by this slot: FLUSHALL, or a script's undeclared key. It must repeat
  /// the request at this shard, wherever the slot goes.
  bool retries_here = false;
};

/// The reply has popped elements, which the store holds until this node settles the pop.
struct pop_held {
  pop_id id = 0;
  /// The key matches `redeliver-pops`, so the elements return unless the client confirms the pop. Otherwise
  /// they return only if the reply cannot have arrived.
  bool needs_confirmation = true;
};

} // namespace outcomes

using outcome = std::variant<outcomes::succeeded, outcomes::failed, outcomes::transaction_aborted,
                             outcomes::transaction_executed, outcomes::key_versions,
                             outcomes::scripts_checked, outcomes::misdirected, outcomes::pop_held>;

/// Returns null unless the whole request has failed.
inline const outcomes::failed* failure_of(const outcome& result) {
  return std::get_if<outcomes::failed>(&result);
}

struct typed_reply {
  std::string bytes{}; ///< in the format of server/store/reply.hpp
  cluster::outcome outcome{};

  static typed_reply ok() { return {"+OK\r\n"}; }
  /// @param text  one line that begins with its code
  static typed_reply error(std::string_view text) {
    return {std::string("-").append(text).append("\r\n"), outcomes::failed(text)};
  }

  bool has_failed() const { return failure_of(outcome) != nullptr; }
};

} // namespace troupe::cluster
