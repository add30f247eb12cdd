#pragma once
#include "protocol/cluster/comparison.hpp"
#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>

namespace troupe::nodes {

/// What a server tells all others about itself, once a second.
struct report {
  static constexpr std::string_view type_name = "report";
  static constexpr std::uint8_t code = 5;
  std::uint16_t client_port = 0;
  std::uint16_t sentinel_port = 0; ///< 0: it has none
  std::uint16_t http_port = 0;     ///< 0: it has none that others could reach
  term_number term;
  log_index applied; ///< the last entry in its state
  std::uint64_t clients = 0;
  std::uint64_t memory = 0; ///< that its data takes, in bytes
  // In the last second:
  std::uint64_t commands = 0; ///< that were answered
  duration median{0};         ///< half of them took no longer
  duration tail{0};           ///< 99 of 100 took no longer

  log_index stored = {}; ///< the last entry on its disk
  static constexpr auto fields() {
    return std::tuple{field{"client_port", &report::client_port},
                      field{"sentinel_port", &report::sentinel_port},
                      field{"http_port", &report::http_port},
                      field{"term", &report::term},
                      field{"applied", &report::applied},
                      field{"clients", &report::clients},
                      field{"memory", &report::memory},
                      field{"commands", &report::commands},
                      field{"median", &report::median},
                      field{"tail", &report::tail},
                      field{"stored", &report::stored}};
  }
};

/// Asks another server to record what its actors do, as part of a trace of the whole cluster.
struct record_request {
  static constexpr std::string_view type_name = "record_request";
  static constexpr std::uint8_t code = 8;
  std::uint64_t number = 0; ///< comes back with the answer
  duration length{0};
  static constexpr auto fields() {
    return std::tuple{field{"number", &record_request::number}, field{"length", &record_request::length}};
  }
};

/// The answer, when the recording is over.
struct recorded {
  static constexpr std::string_view type_name = "recorded";
  static constexpr std::uint8_t code = 9;
  std::uint64_t number = 0;
  std::string path;    ///< of the file, on the machine of who recorded; empty: there is none
  std::string trouble; ///< why there is none, or why it is not whole; empty: all is well
  static constexpr auto fields() {
    return std::tuple{field{"number", &recorded::number}, field{"path", &recorded::path},
                      field{"trouble", &recorded::trouble}};
  }
};

/// What servers tell each other besides what the log needs.
using notice = std::variant<report, record_request, recorded, state_digest>;

/// What has gone between this server and another one since this one's start.
struct traffic {
  std::uint64_t sent_messages = 0;
  std::uint64_t sent_bytes = 0;
  std::uint64_t dropped_messages = 0; ///< nobody was connected, or too much waited already
  std::uint64_t received_messages = 0;
  std::uint64_t received_bytes = 0;
  duration round_trip{0}; ///< the latest, through both servers' queues; 0: not known
};

} // namespace troupe::nodes
