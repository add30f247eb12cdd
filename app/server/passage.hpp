#pragma once
// Copies or verifies all keys of one database, for `troupe-server import`.

#include "app/server/contents.hpp"

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>

namespace troupe::app {

/// A key and its copy never expire at exactly the same time.
inline constexpr std::chrono::milliseconds tolerated_difference(5'000);
/// Parses a PTTL reply: -1 if the key has no expiry, -2 if it does not exist.
std::chrono::milliseconds time_to_live(const net::answer& heard);

enum class purpose : unsigned char { copy, compare };

/// Copies or compares many keys concurrently, each in chunks.
class passage {
 public:
  using tell = std::function<void(const std::string& key, const std::string& what)>;

  /// @param on_mismatch  called in compare mode for each key that differs
  passage(net::remote_server& from, net::remote_server& to, purpose p, tell different)
      : from_(from), to_(to), purpose_(p), different_(std::move(different)) {}
  passage(const passage&) = delete;
  passage& operator=(const passage&) = delete;

  /// Returns the number of keys copied or verified. Throws on a server or connection error.
  std::size_t run();

 private:
  using words = contents::words;
  using answers = contents::answers;
  using steady = std::chrono::steady_clock;

  /// Not a time point: steady_clock overflows after 292 years, and a TTL can be longer.
  struct expiry {
    std::chrono::milliseconds ttl;
    steady::time_point read_at;
    std::chrono::milliseconds remaining() const {
      return ttl - std::chrono::floor<std::chrono::milliseconds>(steady::now() - read_at);
    }
  };
  struct key {
    std::unique_ptr<contents> held = {};
    std::optional<expiry> ends = {};
    bool has_begun = false;
    bool is_whole = false; ///< the last chunk has been read
  };
  using place = std::map<std::string, key>::iterator;

  void go_on();
  void scan();
  void begin(place k, const answers& heard);
  void ask_piece(place k);
  void take(place k, net::answer piece);
  void check_field_ttls(place entry, const words& fields);
  void process_piece(place k);
  void write(place k, std::vector<words> commands);
  void compare(place k);
  void give_up(place k, const std::string& why);
  void end_piece(place k);
  void leave(place k);

  net::remote_server& from_;
  net::remote_server& to_;
  purpose purpose_;
  tell different_;

  std::string cursor_ = "0";
  bool source_has_field_ttls_ = true; ///< until the source turns out not to know HPTTL
  bool is_scanning_ = false;
  bool is_scanned_ = false;
  std::deque<std::string> found_;
  std::map<std::string, key> keys_; ///< in flight
  std::size_t passed_ = 0;
};

} // namespace troupe::app
