// What executing an operation produces. The keyspace calls nothing outside itself: the caller acts on the
// events after the operation has finished.
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "server/cluster/access.hpp"
#include "server/store/reply.hpp"

namespace troupe::store {

/// A key was written or deleted, so clients that block on it may be ready.
struct key_ready {
  std::uint8_t database = 0;
  std::string key;
};

/// Any key may have changed: a database was flushed or swapped, or there were too many `key_ready` events.
struct all_keys_ready {};

/// A keyspace notification.
struct notification {
  static constexpr std::string_view type_name = "notification";
  static constexpr std::uint8_t code = 1;
  std::uint8_t database = 0;
  std::string key;
  std::uint8_t event_class = 0; ///< the character in `notify-keyspace-events`, such as `l` for lists
  std::string name;             ///< such as `lpush`
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("database", &Self::database);
    visit("key", &Self::key);
    visit("class", &Self::event_class);
    visit("name", &Self::name);
  }
};

/// Identifies the reply to one command within the reply to its request.
struct reply_position {
  std::optional<std::size_t> in_transaction{}; ///< an index into `run_transaction::commands`; empty: no EXEC
};

/// PUBLISH or SPUBLISH.
struct publication {
  std::string channel;
  std::string message;
  bool is_sharded = false;
  /// The command whose reply is the number of receivers, which only the client's node knows. Empty if no
  /// client gets that reply, as in a script.
  std::optional<reply_position> command{};
  TROUPE_CODED_FIELDS("publication", 2, channel, message, is_sharded);
};

/// One entry produced more notifications and publications than `max_event_bytes`, and some were dropped.
struct messages_dropped {
  std::optional<std::string> channel{}; ///< empty: on any channel
  bool is_sharded = false;
  TROUPE_CODED_FIELDS("messages_dropped", 3, channel);
};

/// A key has changed in some database, so clients must not use a cached value of it.
struct key_modified {
  std::string key;
  bool is_expiry = false; ///< caused by time, not by the entry's operation
};

/// Any key may have changed: a database was flushed or swapped, a slot has left for another shard, or there
/// were too many `key_modified` events. It is the last event of its entry.
struct all_keys_modified {};

/// A command inside a script, or a read inside a transaction; see `cluster::command_report`.
struct command_executed {
  std::uint8_t database = 0;
  troupe::command command;
  bool is_from_script = false;
  std::size_t position = 0; ///< of the command or its script in `run_transaction::commands`
};

/// Some `command_executed` events were dropped because of their size.
struct commands_omitted {};

/// Held elements could not be returned, because their key now has another type.
struct elements_discarded {
  std::uint8_t database = 0;
  std::string key; ///< only its start
  std::size_t count = 0;
};

/// Held elements have gone back to their keys. An entry has one such event, which names one of the keys.
struct elements_returned {
  std::uint8_t database = 0;
  std::string key; ///< only its start
  std::size_t count = 0;
};

using event = std::variant<key_ready, all_keys_ready, notification, publication, messages_dropped,
                           key_modified, all_keys_modified, command_executed, commands_omitted,
                           elements_discarded, elements_returned>;

/// Bounds the memory of one entry's events. A subscriber that is sent this much at once is disconnected
/// anyway.
inline constexpr std::size_t max_event_bytes = 64 << 20;
/// A further allowance for `key_modified`, and another for `command_executed`.
inline constexpr std::size_t max_tracking_event_bytes = 4 << 20;

/// A set of `notification::event_class`.
using event_classes = std::bitset<128>;
inline const event_classes all_event_classes = event_classes().set();

/// What this node wants from an operation. The options differ between nodes, so they never affect the state.
struct output_options {
  bool needs_reply = true; ///< false if no client of this node is waiting
  bool wants_key_ready = false;
  event_classes notifications{};
  bool wants_modified_keys = false;
  bool holds_expiry = false; ///< an entry without an operation reclaims no expired keys; for CLIENT PAUSE
};

/// The outcome of a command whose `blocking_phase` is not `non_blocking`.
enum class blocking_status : std::uint8_t {
  done,        ///< `reply` is final; also the status of every other operation
  would_block, ///< there is no data
  has_data,    ///< a probe found data, which a write has to consume
};

/// Bounds what one request adds to ACL LOG.
inline constexpr std::size_t max_reported_denials = 16;

struct result {
  std::string reply{}; ///< RESP3, see reply.hpp; unspecified unless it is needed and `status` is `done`
  cluster::outcome outcome{}; ///< of `reply`
  blocking_status status = blocking_status::done;
  /// After a probe of streams that would block: the command with ids such as `$` resolved, so that retries
  /// keep their original meaning. Otherwise empty.
  troupe::command resolved{};
  std::vector<event> events{}; ///< in the order of occurrence
  /// What a write has added to the data, or made this node keep for views and savepoints if that is more.
  std::size_t allocated_bytes = 0;
  std::vector<cluster::access_denied> denials{};

  /// For a request that the keyspace has not seen.
  static result of(cluster::typed_reply answer) {
    return {std::move(answer.bytes), std::move(answer.outcome)};
  }
  /// @param message  one line that begins with its code
  static result error(std::string_view message) { return of(cluster::typed_reply::error(message)); }
};

/// The information about a key that is needed to wake blocked clients.
struct key_info {
  std::string_view type; ///< the TYPE name; empty if the key does not exist
  std::size_t elements = 0;
  std::uint64_t version = 0; ///< changes with every write
};

} // namespace troupe::store
