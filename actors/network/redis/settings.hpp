#pragma once
// What an operator decides. CONFIG shows it, and changes some of it on this node until it ends.

#include "actors/network/redis/parser.hpp"
#include "store/reply.hpp"

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::redis {

std::map<std::string, std::string, std::less<>> parameters_without_use();

enum class service : unsigned char {
  data,
  sentinel ///< tells clients of Redis Sentinel where the data is
};

struct settings {
  redis::service service = service::data;
  std::string password{};      ///< empty: none is asked for. CONFIG neither shows nor changes it
  std::string name{};          ///< of this node
  std::uint16_t port = 6379;   ///< for the data
  std::uint16_t peer_port = 0; ///< for other servers; 0: there are none
  bool is_durable = false;     ///< it has a data directory
  std::uint64_t max_clients = 10'000;
  /// More the system does not allow.
  std::uint64_t possible_clients = std::numeric_limits<std::uint32_t>::max();
  std::uint64_t max_memory = 0; ///< of the data, in bytes; 0: no limit
  /// Of what all clients together have sent without being answered, or been answered without reading it.
  /// Beyond it the greediest is cut off. 0: no limit.
  std::uint64_t max_client_memory = std::uint64_t{1} << 30;
  std::uint64_t max_reply_bytes = kv::reply::default_limit; ///< of one command or transaction
  std::uint64_t idle_timeout_s = 0;      ///< closes connections that are silent for so long; 0: never
  std::int64_t slow_command_us = 10'000; ///< SLOWLOG notes what took longer; negative: nothing
  std::uint64_t slow_log_length = 128;
  /// Which changes of keys are published: letters as in Redis, `A` written out. Empty: none.
  std::string notified_events{};
  /// Parameters by which Redis stores data in one way or another. They change nothing here, but programs set
  /// them, and read them back.
  std::map<std::string, std::string, std::less<>> unused = parameters_without_use();
};

inline constexpr std::uint64_t min_reply_limit = 1'024; ///< in bytes

/// Parses a size such as `100mb`. As in Redis, `k` is a thousand and `kb` is 1024. Nothing if it is invalid.
std::optional<std::uint64_t> parse_memory(std::string_view value);

/// Parameters whose names fit one of the patterns, with their values.
std::vector<std::pair<std::string_view, std::string>> find_parameters(const settings& s, words patterns);

/// Changes all these parameters or, if something is wrong with one, none.
/// @param changes  names, each followed by its new value
/// Returns the error for the client, empty if all is well.
std::string change_parameters(settings& s, words changes);

} // namespace troupe::redis
