#pragma once
// The interface between the command dispatcher and the command handlers.

#include "server/store/command_error.hpp"
#include "server/store/databases/database.hpp"
#include "server/store/dispatch/command_info.hpp"
#include "server/store/limits/meter.hpp"
#include "server/store/reply.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/glob.hpp"

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::store {

struct acl_user;
struct keyspace_state;
struct request_context;

template <class T>
class write_guard;

/// One command invocation: its arguments, selected database and reply. Argument 0 is the command name.
class command_context {
 public:
  command_context(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                  request_context& request, reply& output);

  reply& out;

  std::size_t size() const { return args_.size(); }
  std::string_view operator[](std::size_t index) const { return args_[index]; }
  /// The arguments from `index` to the end.
  arg_span args_from(std::size_t index) const { return args_.subspan(index); }
  /// Compares an argument with a keyword, ignoring case.
  bool arg_is(std::size_t index, std::string_view keyword) const {
    return equals_ignore_case(args_[index], keyword);
  }
  /// These parse an argument, and throw `command_error` if it is invalid.
  std::int64_t integer_arg(std::size_t index) const;
  std::size_t unsigned_arg(std::size_t index) const;
  double double_arg(std::size_t index) const; ///< may be infinite
  /// Glob matching as in KEYS. Throws `command_error` if the command exceeds its step limit.
  bool matches(std::string_view pattern, std::string_view text);
  /// The command name as it appears in error messages: `set`, `object|encoding`.
  std::string name() const;

  wall_time now() const { return shared_.now; }
  /// Converts between log time, as returned by `now()`, and Unix time.
  unix_offset offset() const { return shared_.offset; }
  database& db() const { return db_; }
  std::size_t db_index() const { return db_index_; }
  /// Defined in keyspace_state.hpp.
  keyspace_state& state() const { return state_; }
  /// A loop that is not bounded by the arguments must poll it, unless it calls `find` or `mutate`, which do.
  store::meter& meter() const { return meter_; }
  /// A number below `bound`, the same on every node that applies this entry.
  std::uint64_t random(std::uint64_t bound) const;

  /// Returns null if the key does not exist. Throws WRONGTYPE if it holds another type. The result is valid
  /// until the key is next written.
  template <class T>
  found_value<T> find(std::string_view key) const {
    meter_.poll();
    const auto stored = db().find(key);
    if (!stored)
      return {};
    const auto found = stored->value.as<T>();
    if (!found)
      throw command_error::wrong_type();
    return found;
  }
  /// Throws WRONGTYPE if the key holds another type. A missing key reads as an empty T.
  template <class T>
  write_guard<T> open_for_write(std::string_view key) const {
    return {db(), meter_, key, find<T>(key)};
  }

  /// Queues a value for incremental freeing.
  void lazy_free(value val) const { shared_.lazy_free.add(std::move(val)); }

  bool may_write() const { return may_write_; }
  bool is_in_script() const;
  /// Null if the caller may do everything.
  const acl_user* restricted_user() const;
  /// See `check_permission`.
  std::uint64_t& acl_steps_left() const;

 private:
  keyspace_state& state_;
  db_context& shared_;
  database& db_;
  request_context& request_;
  store::meter& meter_;
  std::size_t db_index_;
  arg_span args_;
  bool may_write_;
  glob_matcher matcher_;
};

/// Write access to a key's value. The first `mutate()` creates the key if it is missing. The destructor
/// deletes the key if its collection is left empty.
template <class T>
class write_guard {
 public:
  write_guard(database& db, meter& usage, std::string_view key, found_value<T> found)
      : db_(db), meter_(usage), key_(key), value_(found) {}
  write_guard(const write_guard&) = delete;
  write_guard& operator=(const write_guard&) = delete;
  ~write_guard() {
    if (opened_)
      db_.end_write(key_, change_);
  }

  bool exists() const { return static_cast<bool>(value_); }
  const auto& operator*() const {
    static const std::remove_cvref_t<decltype(*value_)> empty;
    return value_ ? *value_ : empty;
  }
  const auto* operator->() const { return &**this; }

  /// Invalidates WATCH on the key, so call it only for an actual modification.
  T& mutate() {
    meter_.poll();
    return open(&database::begin_write);
  }
  /// Replaces a string, and keeps its TTL. Use no other function of the guard afterwards.
  void assign(std::string_view bytes) {
    meter_.poll();
    db_.update_string(key_, bytes);
  }
  /// Reports the modification as something other than `written`.
  void report_as(key_change change) { change_ = change; }
  /// Like `mutate`, for a caller that only overwrites or appends these bytes of a string. Such a change can
  /// be undone without a copy of its page. Use only one of the two functions on a guard.
  T& mutate_range(std::size_t offset, std::size_t size) {
    meter_.poll();
    if (offset + size > (*this)->size())
      announce_growth((*this)->size(), offset + size);
    if (!opened_)
      is_patched_ = value_ && db_.can_patch(key_, offset);
    auto& bytes = open(is_patched_ ? &database::begin_patch : &database::begin_write);
    if (is_patched_)
      db_.prepare_patch(key_, offset, size);
    return bytes;
  }

 private:
  /// The heap grows by pages, and `used_memory` by size classes.
  void announce_growth(std::size_t old_size, std::size_t new_size) {
    const auto bytes = std::max(new_size - old_size, allocation_size(new_size) - allocation_size(old_size));
    if (bytes > byte_string::page_bytes) {
      meter_.allow_long_string(bytes);
      meter_.announce(bytes);
    }
  }
  T& open(value& (database::*begin)(std::string_view)) {
    if (!opened_) {
      if (!value_)
        db_.create_for_write(key_, T());
      opened_ = &(db_.*begin)(key_);
      value_ = value_view(*opened_).template as<T>();
    }
    return *opened_->template as<T>();
  }

  database& db_;
  meter& meter_;
  std::string_view key_;
  found_value<T> value_;
  value* opened_ = nullptr;
  bool is_patched_ = false;
  key_change change_ = key_change::written;
};

inline void reply_size(command_context& ctx, std::size_t size) {
  ctx.out.integer(static_cast<std::int64_t>(size));
}

/// Fallback handler for container commands such as OBJECT: serves HELP and rejects unknown subcommands.
void container_command(command_context& ctx);

/// The limit that a command exceeded, if any. The command then replies with an error.
enum class exceeded_limit : unsigned char { none, request, reply_size };

/// Looks up, validates and executes a command, and appends its reply or error to `out`.
exceeded_limit execute(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                       request_context& request, reply& out);

} // namespace troupe::store
