#pragma once
// Messages between the client network actors of two nodes, which make a cluster look like one server
// (decision 25). They bypass the log, and may be lost.

#include "protocol/fields.hpp"
#include "server/cluster/access.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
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
  static constexpr std::string_view type_name = "subscriber_count";
  subscription_kind kind = subscription_kind::channel;
  std::string name;
  std::uint32_t count = 0;
  static constexpr auto fields() {
    return std::tuple{field{"kind", &subscriber_count::kind}, field{"name", &subscriber_count::name},
                      field{"count", &subscriber_count::count}};
  }
};

/// Numbers of clients, for INFO.
struct client_totals {
  static constexpr std::string_view type_name = "client_totals";
  std::uint64_t connected = 0;
  std::uint64_t blocked = 0;
  std::uint64_t subscribed = 0;
  static constexpr auto fields() {
    return std::tuple{field{"connected", &client_totals::connected},
                      field{"blocked", &client_totals::blocked},
                      field{"subscribed", &client_totals::subscribed}};
  }
};

/// Changes the receiver's copy of the sender's counts. Without counts, it is a heartbeat.
struct subscriber_update {
  static constexpr std::string_view type_name = "subscriber_update";
  static constexpr std::uint8_t code = 1;
  std::uint64_t id = 0;     ///< one more than that of the update that it follows
  bool is_first = false;    ///< it follows no update, and begins a new copy
  bool is_complete = false; ///< the copy now has all names that the sender had when the copy began
  std::vector<subscriber_count> counts{};
  client_totals totals{};
  static constexpr auto fields() {
    return std::tuple{field{"id", &subscriber_update::id}, field{"is_first", &subscriber_update::is_first},
                      field{"is_complete", &subscriber_update::is_complete},
                      field{"counts", &subscriber_update::counts},
                      field{"totals", &subscriber_update::totals}};
  }
};

struct subscriber_ack {
  static constexpr std::string_view type_name = "subscriber_ack";
  static constexpr std::uint8_t code = 2;
  std::uint64_t id = 0;
  bool is_accepted = false; ///< false: the preceding update is missing, and the sender must begin a new copy
  static constexpr auto fields() {
    return std::tuple{field{"id", &subscriber_ack::id}, field{"is_accepted", &subscriber_ack::is_accepted}};
  }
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
  static constexpr auto fields() {
    return std::tuple{field{"ids", &client_filter::ids},
                      field{"skipped_id", &client_filter::skipped_id},
                      field{"client_type", &client_filter::type},
                      field{"address", &client_filter::address},
                      field{"local_address", &client_filter::local_address},
                      field{"user", &client_filter::user},
                      field{"min_age_s", &client_filter::min_age_s}};
  }
};

struct list_clients {
  static constexpr std::string_view type_name = "list_clients";
  static constexpr std::uint8_t code = 1;
  client_filter filter;
  static constexpr auto fields() { return std::tuple{field{"filter", &list_clients::filter}}; }
};

struct kill_clients {
  static constexpr std::string_view type_name = "kill_clients";
  static constexpr std::uint8_t code = 2;
  client_filter filter;
  static constexpr auto fields() { return std::tuple{field{"filter", &kill_clients::filter}}; }
};

struct unblock_client {
  static constexpr std::string_view type_name = "unblock_client";
  static constexpr std::uint8_t code = 3;
  std::uint64_t id = 0;
  bool with_error = false; ///< false: as if its timeout had expired
  static constexpr auto fields() {
    return std::tuple{field{"id", &unblock_client::id}, field{"with_error", &unblock_client::with_error}};
  }
};

struct pause_clients {
  static constexpr std::string_view type_name = "pause_clients";
  static constexpr std::uint8_t code = 4;
  std::int64_t length_ms = 0;
  bool writes_only = false;
  static constexpr auto fields() {
    return std::tuple{field{"length_ms", &pause_clients::length_ms},
                      field{"writes_only", &pause_clients::writes_only}};
  }
};

struct unpause_clients {
  static constexpr std::string_view type_name = "unpause_clients";
  static constexpr std::uint8_t code = 5;
  static constexpr auto fields() { return std::tuple{}; }
};

struct read_acl_log {
  static constexpr std::string_view type_name = "read_acl_log";
  static constexpr std::uint8_t code = 16;
  static constexpr auto fields() { return std::tuple{}; }
};

struct reset_acl_log {
  static constexpr std::string_view type_name = "reset_acl_log";
  static constexpr std::uint8_t code = 17;
  static constexpr auto fields() { return std::tuple{}; }
};

using client_operation = std::variant<list_clients, kill_clients, unblock_client, pause_clients,
                                      unpause_clients, read_acl_log, reset_acl_log>;

/// One line of CLIENT LIST.
struct client_line {
  static constexpr std::string_view type_name = "client_line";
  std::uint64_t id = 0;
  std::string text;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_line::id}, field{"text", &client_line::text}};
  }
};

/// One entry of ACL LOG. Times are Unix time.
struct acl_log_entry {
  static constexpr std::string_view type_name = "acl_log_entry";
  access_denied denial;
  std::string client_info; ///< of the last client that was denied
  std::uint64_t id = 0;    ///< unique on the node that logged it
  std::uint64_t count = 0;
  std::int64_t created_us = 0;
  std::int64_t updated_us = 0;
  static constexpr auto fields() {
    return std::tuple{field{"denial", &acl_log_entry::denial},
                      field{"client_info", &acl_log_entry::client_info},
                      field{"id", &acl_log_entry::id},
                      field{"count", &acl_log_entry::count},
                      field{"created_us", &acl_log_entry::created_us},
                      field{"updated_us", &acl_log_entry::updated_us}};
  }
};

/// The outcome of a `client_operation` on one or more nodes.
struct client_result {
  static constexpr std::string_view type_name = "client_result";
  std::uint64_t count = 0;          ///< the clients that were listed, killed or unblocked
  std::vector<client_line> lines{}; ///< fewer than `count` if they did not fit in a message
  std::vector<acl_log_entry> acl_log{};
  static constexpr auto fields() {
    return std::tuple{field{"count", &client_result::count}, field{"lines", &client_result::lines},
                      field{"acl_log", &client_result::acl_log}};
  }
};

/// Runs an operation on the receiver's clients. It is never retransmitted.
struct client_query {
  static constexpr std::string_view type_name = "client_query";
  static constexpr std::uint8_t code = 3;
  std::uint64_t id = 0;
  client_operation operation;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_query::id}, field{"operation", &client_query::operation}};
  }
};

struct client_query_response {
  static constexpr std::string_view type_name = "client_query_response";
  static constexpr std::uint8_t code = 4;
  std::uint64_t id = 0;
  client_result result;
  static constexpr auto fields() {
    return std::tuple{field{"id", &client_query_response::id},
                      field{"result", &client_query_response::result}};
  }
};

// ---- CLIENT TRACKING with REDIRECT to a client of the receiver

/// Retransmitted until it is acknowledged. A duplicate is harmless. The first has no keys, and only tells the
/// receiver that the target depends on the sender.
struct redirected_invalidation {
  static constexpr std::string_view type_name = "redirected_invalidation";
  static constexpr std::uint8_t code = 16;
  std::uint64_t id = 0;
  std::uint64_t target = 0; ///< a client id
  std::vector<std::string> keys{};
  bool is_for_all_keys = false;
  static constexpr auto fields() {
    return std::tuple{field{"id", &redirected_invalidation::id},
                      field{"target", &redirected_invalidation::target},
                      field{"keys", &redirected_invalidation::keys},
                      field{"is_for_all_keys", &redirected_invalidation::is_for_all_keys}};
  }
};

struct invalidation_ack {
  static constexpr std::string_view type_name = "invalidation_ack";
  static constexpr std::uint8_t code = 17;
  std::uint64_t id = 0;
  std::uint64_t target = 0;
  bool is_delivered = false; ///< false: the target is no longer connected
  static constexpr auto fields() {
    return std::tuple{field{"id", &invalidation_ack::id}, field{"target", &invalidation_ack::target},
                      field{"is_delivered", &invalidation_ack::is_delivered}};
  }
};

using client_message = std::variant<subscriber_update, subscriber_ack, client_query, client_query_response,
                                    redirected_invalidation, invalidation_ack>;

} // namespace troupe::cluster
