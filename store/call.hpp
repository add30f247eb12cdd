#pragma once
// What a command's function is given.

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

/// Thrown by a command that can't be carried out, before it changes anything, and answered as an error.
struct refusal {
  std::string line; ///< begins with a code, such as ERR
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

/// What keys and values may be.
enum class contents : unsigned char { bytes, text };

/// How a command that can wait is carried out.
enum class attempt : unsigned char {
  plain,
  look, ///< its client waits if there is nothing
  again ///< its client has waited
};

/// What the commands of one request share.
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

/// All that commands work on.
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
  std::uint32_t version = newest_version; ///< of the commands
  known_scripts scripts;
  function_libraries libraries;
  apply_limits limits;
  script::engine engine; ///< no part of the state
  /// Random choices follow from these two: the entry's index and term, or of a read anything.
  std::uint64_t seed = 0;
  std::uint64_t stream = 0;
  request_context replicated; ///< for commands that every node executes
  request_context local;      ///< for reads, which only the client's node executes, even in a transaction
  kv::attempt attempt = attempt::plain;
  bool is_out_of_memory = false; ///< the current entry has the prefix `.oom`; see oom.hpp
};

template <class T>
class writing;

/// One command: its words, the database that it works on, and its answer.
class call {
 public:
  call(databases& all, std::size_t database, word_span words, bool may_write, reply& answer)
      : out(answer), all_(all), database_(database), words_(words), may_write_(may_write) {}

  reply& out;

  std::size_t size() const { return words_.size(); }
  std::string_view operator[](std::size_t n) const { return words_[n]; }
  /// The words from the nth on.
  word_span from(std::size_t n) const { return words_.subspan(n); }
  /// Whether the nth word is this one, in any case.
  bool is(std::size_t n, std::string_view word) const { return is_same_word(words_[n], word); }
  std::int64_t integer(std::size_t n) const; ///< or a refusal
  std::size_t natural(std::size_t n) const;  ///< from 0 on, or a refusal
  double number(std::size_t n) const;        ///< or a refusal; it may be infinite
  /// Whether a text fits a pattern, as with KEYS. A refusal if this command has spent too long on that.
  bool matches(std::string_view pattern, std::string_view text);
  /// Precondition: a word begins with capitals. As people know the command: `set`, `object|encoding`.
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

  /// Null: there is no such key. A refusal if it has another type.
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

  /// Frees a value little by little.
  void discard(value v) const { all_.around.discarded.add(std::move(v)); }

  bool may_write() const { return may_write_; }
  /// Carries out another command inside of this one: in this database, unless it begins with `.in`. Its
  /// answer is added to `answer`.
  void carry_out(word_span words, reply& answer) const;

 private:
  databases& all_;
  std::size_t database_;
  word_span words_;
  bool may_write_;
  glob_matcher matcher_;
};

/// The value of a key, to be read and perhaps changed. The first change makes the key if there is none, and
/// a collection that is empty in the end goes with its key.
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

  /// Who watches the key learns of it: so only what does change should call this.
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

/// For OBJECT and the like, where no row has the subcommand: answers HELP, and refuses any other.
void subcommand(call& c);

/// Which limit a command ran into. Its reply is then an error.
enum class exceeded : unsigned char { none, budget, reply_limit };

/// Carries out a command in this database, and adds its answer.
exceeded carry_out(databases& all, std::size_t database, word_span words, bool may_write, reply& out);

} // namespace troupe::kv
