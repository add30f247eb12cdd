#pragma once
// The interface between the command dispatcher and the command handlers.

#include "store/budget.hpp"
#include "store/command_info.hpp"
#include "store/database.hpp"
#include "store/function_libraries.hpp"
#include "store/glob.hpp"
#include "store/known_scripts.hpp"
#include "store/lua/engine.hpp"
#include "store/random_source.hpp"
#include "store/reply.hpp"
#include "store/words.hpp"

#include <array>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::kv {

using word_span = std::span<const std::string_view>;

/// Thrown by a handler before it modifies anything. The dispatcher turns it into an error reply.
struct refusal {
  std::string line; ///< starts with an error code, such as ERR
  bool is_over_budget = false;

  static refusal wrong_type() {
    return {"WRONGTYPE Operation against a key holding the wrong kind of value"};
  }
  static refusal syntax() { return {"ERR syntax error"}; }
  static refusal no_integer() { return {"ERR value is not an integer or out of range"}; }
  static refusal no_number() { return {"ERR value is not a valid float"}; }
  static refusal out_of_range() { return {"ERR index out of range"}; }
  static refusal no_such_key() { return {"ERR no such key"}; }
  static refusal wrong_arity(std::string_view name);
  static refusal unknown_subcommand(std::string_view container, std::string_view subcommand);
};

/// Whether keys and values are arbitrary bytes or must remain valid UTF-8.
enum class contents : unsigned char { bytes, text };

/// The phase in which a blocking command is executed.
enum class attempt : unsigned char {
  plain,
  look, ///< `.look`: a read-only check; the client blocks if there is no data
  again ///< `.again`: a retry for a blocked client
};

/// State shared by the commands of one request.
struct request_context {
  kv::budget budget;
  std::optional<random_source> rng; ///< created on first use
  std::uint64_t scripts_started = 0;

  void reset(const apply_limits& limits) {
    budget = kv::budget(limits);
    rng.reset();
    scripts_started = 0;
  }
};

/// The state that commands operate on: databases, scripts, function libraries and limits.
struct databases {
  static constexpr std::size_t count = 16;

  databases() {
    for (std::size_t n = 0; n < count; ++n)
      all.emplace_back(around, n);
  }
  databases(const databases&) = delete;
  databases& operator=(const databases&) = delete;

  surroundings around;
  std::vector<database> all;
  contents what = contents::bytes;
  std::uint32_t version = newest_version; ///< the active command set version
  known_scripts scripts;
  function_libraries libraries;
  apply_limits limits;
  script::engine engine; ///< not replicated
  /// RNG seed and stream: the index and term of the current log entry. Arbitrary for reads.
  std::uint64_t seed = 0;
  std::uint64_t stream = 0;
  request_context replicated; ///< for commands that every node executes
  request_context local;      ///< for reads, which only the client's node executes, even in a transaction
  kv::attempt attempt = attempt::plain;
  bool is_out_of_memory = false; ///< the current entry has the prefix `.oom`; see oom.hpp
};

template <class T>
class writing;

/// One command invocation: its arguments, selected database and reply. Argument 0 is the command name.
class call {
 public:
  call(databases& all, std::size_t database, word_span words, bool may_write, reply& answer)
      : out(answer), all_(all), database_(database), words_(words), may_write_(may_write) {}

  reply& out;

  std::size_t size() const { return words_.size(); }
  std::string_view operator[](std::size_t n) const { return words_[n]; }
  /// The arguments from `index` to the end.
  word_span from(std::size_t n) const { return words_.subspan(n); }
  /// Compares an argument with a keyword, ignoring case.
  bool is(std::size_t n, std::string_view word) const { return is_same_word(words_[n], word); }
  /// These parse an argument, and throw `command_error` if it is invalid.
  std::int64_t integer(std::size_t n) const;
  std::size_t natural(std::size_t n) const;
  double number(std::size_t n) const; ///< may be infinite
  /// Glob matching as in KEYS. Throws `command_error` if the command exceeds its step limit.
  bool matches(std::string_view pattern, std::string_view text);
  /// The command name as it appears in error messages: `set`, `object|encoding`.
  std::string name() const;

  wall_time now() const { return all_.around.now; }
  unix_offset offset() const { return all_.around.offset; }
  database& db() const { return all_.all[database_]; }
  std::size_t database_number() const { return database_; }
  databases& all() const { return all_; }
  request_context& context() const { return may_write_ ? all_.replicated : all_.local; }
  kv::budget& budget() const { return context().budget; }
  /// A number below `bound`, the same on every node that applies this entry.
  std::uint64_t random(std::uint64_t bound) const;

  /// Returns null if the key does not exist. Throws WRONGTYPE if it holds another type.
  template <class T>
  const T* find(std::string_view key) const {
    const auto* const i = db().find(key);
    if (!i)
      return nullptr;
    const auto* const found = i->value.as<T>();
    if (!found)
      throw refusal::wrong_type();
    return found;
  }
  template <class T>
  writing<T> change(std::string_view key) const {
    return {db(), key, find<T>(key)};
  }

  /// Queues a value for incremental freeing.
  void discard(value v) const { all_.around.discarded.add(std::move(v)); }

  bool may_write() const { return may_write_; }
  /// Executes a nested command and appends its reply. Uses the same database unless the command starts with
  /// `.in`.
  void carry_out(word_span words, reply& answer) const;

 private:
  databases& all_;
  std::size_t database_;
  word_span words_;
  bool may_write_;
  glob_matcher matcher_;
};

/// Write access to a key's value. The first `mutate()` creates the key if it is missing. The destructor
/// deletes the key if its collection is left empty.
template <class T>
class writing {
 public:
  writing(database& db, std::string_view key, const T* found) : db_(db), key_(key), value_(found) {}
  writing(const writing&) = delete;
  writing& operator=(const writing&) = delete;
  ~writing() {
    if (item_)
      db_.end_change(key_, *item_);
  }

  bool exists() const { return value_; }
  const T& operator*() const {
    static const T empty;
    return value_ ? *value_ : empty;
  }
  const T* operator->() const { return &**this; }

  /// Invalidates WATCH on the key, so call it only for an actual modification.
  T& change() {
    if (!item_) {
      if (!value_)
        db_.begin_with(key_, T());
      item_ = &db_.begin_change(key_);
      value_ = item_->value.template as<T>();
    }
    return *item_->value.template as<T>();
  }

 private:
  database& db_;
  std::string_view key_;
  const T* value_;
  item* item_ = nullptr;
};

/// Fallback handler for container commands such as OBJECT: serves HELP and rejects unknown subcommands.
void subcommand(call& c);

/// The limit that a command exceeded, if any. The command then replies with an error.
enum class exceeded : unsigned char { none, budget, reply_limit };

/// Looks up, validates and executes a command, and appends its reply or error to `out`.
exceeded carry_out(databases& all, std::size_t database, word_span words, bool may_write, reply& out);

} // namespace troupe::kv
