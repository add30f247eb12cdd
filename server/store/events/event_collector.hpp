#pragma once
// Gathers the events of one log entry.

#include "server/store/events/keyspace_events.hpp"
#include "server/store/result.hpp"

#include <span>

namespace troupe::store {

/// Node-local: nothing that it holds may influence the state.
class event_collector {
 public:
  /// @param client_reply  the reply that `publication::command` refers to; used until `finish`
  void begin(const output_options& options, const reply& client_reply);
  /// Returns the events. Changes to keys are then ignored until the next `begin`.
  std::vector<event> finish();

  /// @param args  the command that caused the change; meaningless for `expired`
  void key_changed(std::size_t database, std::string_view key, key_change kind,
                   std::span<const std::string_view> args) {
    if (wants_key_ready_ && kind != key_change::created)
      add_key_ready(static_cast<std::uint8_t>(database), key);
    if (notifications_.any())
      add_notifications(static_cast<std::uint8_t>(database), key, kind, args);
    if (wants_modified_keys_ && kind != key_change::created && kind != key_change::expired)
      add_key_modified(key, kind == key_change::fields_expired);
  }
  void all_keys_changed();
  /// Unlike `all_keys_changed`, this wakes no blocked client.
  void invalidate_all_keys() { used_.are_all_keys_modified = wants_modified_keys_; }
  /// Call when log time passes the key's expiry time. `key_change::expired` follows when the key is
  /// reclaimed, which can be much later.
  void key_became_invisible(std::string_view key) { add_key_modified(key, true); }
  bool wants_modified_keys() const { return wants_modified_keys_ && !used_.are_all_keys_modified; }
  /// These two also work in a read, without `begin`.
  void report(command_executed executed);
  void report_omitted_commands();
  void report_discarded(std::size_t database, std::string_view key, std::size_t count);
  void report_returned(std::size_t database, std::string_view key, std::size_t count);
  bool is_empty() const { return events_.empty(); }
  /// Call before each command of a transaction.
  void set_position(std::size_t in_transaction) { position_.in_transaction = in_transaction; }
  /// @param out  the reply to which the number of receivers is appended next
  void publish(std::string_view channel, std::string_view message, bool is_sharded, const reply& out);

 private:
  /// The amount of events collected so far.
  struct usage {
    std::size_t key_bytes = 0;     ///< of the `key_ready` events
    std::size_t message_bytes = 0; ///< of the notifications and publications
    bool are_all_keys_ready = false;
    std::size_t modified_bytes = 0; ///< of the `key_modified` events
    std::size_t command_bytes = 0;  ///< of the `command_executed` events
    bool are_all_keys_modified = false;
    bool has_omitted_commands = false;
    bool has_dropped_messages = false; ///< on any channel
  };

  void add(event added);
  void add_key_ready(std::uint8_t database, std::string_view key);
  void signal_all_keys_ready();
  void add_key_modified(std::string_view key, bool is_expiry);
  void add_notifications(std::uint8_t database, std::string_view key, key_change kind,
                         std::span<const std::string_view> args);
  /// Returns whether a notification or publication with this much text fits.
  bool reserve_message(std::size_t text_bytes);
  void report_dropped(std::string_view channel, bool is_sharded);
  void report_all_dropped();

  bool wants_key_ready_ = false;
  bool wants_modified_keys_ = false;
  event_classes notifications_;
  const reply* client_reply_ = nullptr;
  reply_position position_; ///< of the current command
  std::vector<event> events_;
  std::vector<std::size_t> drop_reports_; ///< positions of the `messages_dropped` that name a channel
  usage used_;
};

} // namespace troupe::store
