#pragma once
// Messages between the client network actors of two nodes, which make a cluster look like one server
// (server/docs/design/clients.md). They bypass the log, and may be lost.

#include "protocol/fields.hpp"
#include "server/cluster/access.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::cluster {

// ---- subscriber counts

/// SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. Shard channels have their own namespace.
enum class subscription_kind : std::uint8_t { channel, pattern, shard_channel };

constexpr std::string_view to_string(subscription_kind kind) {
  return kind == subscription_kind::channel   ? "channel"
         : kind == subscription_kind::pattern ? "pattern"
                                              : "shard_channel";
}

/// How many of a node's clients subscribe to a channel or pattern.
struct subscriber_count {
  subscription_kind kind = subscription_kind::channel;
  std::string name;
  std::uint32_t count = 0;
  TROUPE_FIELDS("subscriber_count", kind, name, count);
};

/// Numbers of clients, for INFO.
struct client_totals {
  std::uint64_t connected = 0;
  std::uint64_t blocked = 0;
  std::uint64_t subscribed = 0;
  TROUPE_FIELDS("client_totals", connected, blocked, subscribed);
};

/// Changes the receiver's copy of the sender's counts. Without counts, it is a heartbeat.
struct subscriber_update {
  std::uint64_t id = 0;     ///< one more than that of the update that it follows
  bool is_first = false;    ///< it follows no update, and begins a new copy
  bool is_complete = false; ///< the copy now has all names that the sender had when the copy began
  std::vector<subscriber_count> counts{};
  client_totals totals{};
  TROUPE_CODED_FIELDS("subscriber_update", 1, id, is_first, is_complete, counts, totals);
};

struct subscriber_ack {
  std::uint64_t id = 0;
  bool is_accepted = false; ///< false: the preceding update is missing, and the sender must begin a new copy
  TROUPE_CODED_FIELDS("subscriber_ack", 2, id, is_accepted);
};

// ---- CLIENT subcommands

/// No client is of the type `replication`, which stands for `master` and `replica`.
enum class client_type : std::uint8_t { normal, pubsub, replication };

constexpr std::string_view to_string(client_type type) {
  return type == client_type::normal ? "normal" : type == client_type::pubsub ? "pubsub" : "replication";
}

/// Selects the clients that satisfy all conditions.
struct client_filter {
  static constexpr std::string_view type_name = "client_filter";
  std::vector<std::uint64_t> ids{}; ///< empty: any
  std::uint64_t skipped_id = 0;     ///< SKIPME
  std::optional<client_type> type{};
  std::optional<std::string> address{};
  std::optional<std::string> local_address{};
  std::optional<std::string> user{};
  std::int64_t min_age_s = 0; ///< MAXAGE
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("ids", &Self::ids);
    visit("skipped_id", &Self::skipped_id);
    visit("client_type", &Self::type);
    visit("address", &Self::address);
    visit("local_address", &Self::local_address);
    visit("user", &Self::user);
    visit("min_age_s", &Self::min_age_s);
  }
};

struct list_clients {
  client_filter filter;
  TROUPE_CODED_FIELDS("list_clients", 1, filter);
};

struct kill_clients {
  client_filter filter;
  TROUPE_CODED_FIELDS("kill_clients", 2, filter);
};

struct unblock_client {
  std::uint64_t id = 0;
  bool with_error = false; ///< false: as if its timeout had expired
  TROUPE_CODED_FIELDS("unblock_client", 3, id, with_error);
};

struct pause_clients {
  std::int64_t length_ms = 0;
  bool writes_only = false;
  TROUPE_CODED_FIELDS("pause_clients", 4, length_ms, writes_only);
};

struct unpause_clients {
  TROUPE_CODED_FIELDS("unpause_clients", 5);
};

struct read_acl_log {
  TROUPE_CODED_FIELDS("read_acl_log", 16);
};

struct reset_acl_log {
  TROUPE_CODED_FIELDS("reset_acl_log", 17);
};

using client_operation = std::variant<list_clients, kill_clients, unblock_client, pause_clients,
                                      unpause_clients, read_acl_log, reset_acl_log>;

/// One line of CLIENT LIST.
struct client_line {
  std::uint64_t id = 0;
  std::string text;
  TROUPE_FIELDS("client_line", id, text);
};

/// One entry of ACL LOG. Times are Unix time.
struct acl_log_entry {
  access_denied denial;
  std::string client_info; ///< of the last client that was denied
  std::uint64_t id = 0;    ///< unique on the node that logged it
  std::uint64_t count = 0;
  std::int64_t created_us = 0;
  std::int64_t updated_us = 0;
  TROUPE_FIELDS("acl_log_entry", denial, client_info, id, count, created_us, updated_us);
};

/// The outcome of a `client_operation` on one or more nodes.
struct client_result {
  std::uint64_t count = 0;          ///< the clients that were listed, killed or unblocked
  std::vector<client_line> lines{}; ///< fewer than `count` if they did not fit in a message
  std::vector<acl_log_entry> acl_log{};
  TROUPE_FIELDS("client_result", count, lines, acl_log);
};

/// Runs an operation on the receiver's clients. It is never retransmitted.
struct client_query {
  std::uint64_t id = 0;
  client_operation operation;
  TROUPE_CODED_FIELDS("client_query", 3, id, operation);
};

struct client_query_response {
  std::uint64_t id = 0;
  client_result result;
  TROUPE_CODED_FIELDS("client_query_response", 4, id, result);
};

// ---- CLIENT TRACKING with REDIRECT to a client of the receiver

/// Retransmitted until it is acknowledged. A duplicate is harmless. The first has no keys, and only tells the
/// receiver that the target depends on the sender.
struct redirected_invalidation {
  std::uint64_t id = 0;
  std::uint64_t target = 0; ///< a client id
  std::vector<std::string> keys{};
  bool is_for_all_keys = false;
  TROUPE_CODED_FIELDS("redirected_invalidation", 16, id, target, keys, is_for_all_keys);
};

struct invalidation_ack {
  std::uint64_t id = 0;
  std::uint64_t target = 0;
  bool is_delivered = false; ///< false: the target is no longer connected
  TROUPE_CODED_FIELDS("invalidation_ack", 17, id, target, is_delivered);
};

using client_message = std::variant<subscriber_update, subscriber_ack, client_query, client_query_response,
                                    redirected_invalidation, invalidation_ack>;

} // namespace troupe::cluster
