#pragma once
// What a client has set for its own connection.

#include "server/resp/tracking/tracking_options.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <string>

namespace troupe::resp {

/// What REPLCONF has set, for SYNC.
struct export_options {
  bool is_rdb_only = false; ///< the client expects no writes after the file
  bool is_functions_only = false;
  bool accepts_eof_mark = false;
  bool is_valkey_9 = false; ///< or later, so the client reads that dialect
};

/// Per-client settings. RESET restores most of them.
struct session {
  resp::protocol protocol = protocol::resp2;
  int database = 0;
  bool reply_off = false;   ///< CLIENT REPLY OFF
  bool no_evict = false;    ///< CLIENT NO-EVICT
  bool no_touch = false;    ///< CLIENT NO-TOUCH; only reported, because no access times are kept
  bool is_readonly = false; ///< READONLY: the client accepts stale reads, if the cluster allows them
  std::string name;
  std::string library;
  std::string library_version;
  export_options exports;
  tracking_options tracking; ///< see `client_tracking::enable`

  std::size_t bytes() const {
    return name.size() + library.size() + library_version.size() + tracking.prefixes.bytes();
  }
};

} // namespace troupe::resp
