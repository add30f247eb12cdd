#pragma once
// Copies or verifies all keys of one database, for `troupe-server import`.

#include "app/server/value_reader.hpp"

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>

namespace troupe::app {

/// TTLs within this distance compare equal: a key and its copy never expire at exactly the same time.
inline constexpr std::chrono::milliseconds ttl_tolerance(5'000);
/// Parses a PTTL reply: -1 if the key has no expiry, -2 if it does not exist.
std::chrono::milliseconds parse_pttl(const network::resp_reply& reply);

enum class migration_mode : unsigned char { copy, compare };

/// Copies or compares many keys concurrently, each in chunks.
class key_migrator {
 public:
  using mismatch_callback = std::function<void(const std::string& key, const std::string& problem)>;

  /// @param on_mismatch  called in compare mode for each key that differs
  key_migrator(network::resp_client& source, network::resp_client& target, migration_mode mode,
               mismatch_callback on_mismatch)
      : source_(source), target_(target), mode_(mode), on_mismatch_(std::move(on_mismatch)) {}
  key_migrator(const key_migrator&) = delete;
  key_migrator& operator=(const key_migrator&) = delete;

  /// Returns the number of keys copied or verified. Throws on a server or connection error.
  std::size_t run();

 private:
  using arg_list = value_reader::arg_list;
  using reply_list = value_reader::reply_list;
  using steady = std::chrono::steady_clock;

  /// Not a time point: steady_clock overflows after 292 years, and a TTL can be longer.
  struct expiry {
    std::chrono::milliseconds ttl;
    steady::time_point read_at;
    std::chrono::milliseconds remaining() const {
      return ttl - std::chrono::floor<std::chrono::milliseconds>(steady::now() - read_at);
    }
  };
  struct key_state {
    std::unique_ptr<value_reader> reader = {};
    std::optional<expiry> expires = {};
    bool started = false;
    bool fully_read = false; ///< the last chunk has been read
  };
  using key_iterator = std::map<std::string, key_state>::iterator;

  void fill_pipeline();
  void scan();
  void start_key(key_iterator entry, const reply_list& replies);
  void request_chunk(key_iterator entry);
  void on_chunk(key_iterator entry, network::resp_reply chunk);
  void check_field_ttls(key_iterator entry, const arg_list& fields);
  void process_chunk(key_iterator entry);
  void write(key_iterator entry, std::vector<arg_list> commands);
  void compare(key_iterator entry);
  void fail_key(key_iterator entry, const std::string& reason);
  void finish_chunk(key_iterator entry);
  void finish_key(key_iterator entry);

  network::resp_client& source_;
  network::resp_client& target_;
  migration_mode mode_;
  mismatch_callback on_mismatch_;

  std::string cursor_ = "0";
  bool source_has_field_ttls_ = true; ///< false once the source rejects HPTTL as unknown
  bool is_scanning_ = false;
  bool scan_done_ = false;
  std::deque<std::string> queued_keys_;
  std::map<std::string, key_state> keys_; ///< in flight
  std::size_t completed_ = 0;
};

} // namespace troupe::app
