#pragma once
// Key specifications, as in Redis 7: which arguments of a command are keys, and what the command does to
// them. See https://redis.io/docs/reference/key-specs/. Position 0 is the command name.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::store {

/// A key has one of RO, RW, OW and RM, and any of the four logical operations.
enum class key_flag : std::uint16_t {
  RO = 1 << 0,             ///< reads the value or its metadata
  RW = 1 << 1,             ///< modifies the value or its metadata
  OW = 1 << 2,             ///< overwrites the value
  RM = 1 << 3,             ///< deletes the key
  access = 1 << 4,         ///< returns, copies or uses the data
  update = 1 << 5,         ///< replaces data
  insert = 1 << 6,         ///< only adds data
  delete_ = 1 << 7,        ///< removes data
  not_key = 1 << 8,        ///< a shard channel, which cluster clients route like a key
  variable_flags = 1 << 9, ///< the worst case; the actual flags depend on the arguments
};

constexpr key_flag operator|(key_flag left, key_flag right) {
  return static_cast<key_flag>(static_cast<unsigned>(left) | static_cast<unsigned>(right));
}
constexpr bool intersects(key_flag left, key_flag right) {
  return (static_cast<unsigned>(left) & static_cast<unsigned>(right)) != 0;
}

/// Describes one run of keys. If its steps are `unknown`, the command needs a `key_finder`.
struct key_spec {
  struct unknown {};
  struct index {
    int position;
  };
  /// Begins after the first `word` at or after the position `start_from`.
  struct keyword {
    std::string_view word;
    int start_from;
  };
  struct range {
    int last_key; ///< relative to the beginning; if negative, to the end: -1 is the last argument
    int step;
    int limit; ///< if above 1, only the first 1/limit of the remaining arguments are keys
  };
  /// Begins with the number of keys, which follow immediately.
  struct keynum {
    int step;
  };

  key_flag flags{};
  std::variant<unknown, index, keyword> begin_search;
  std::variant<unknown, range, keynum> find_keys;
};

/// The key specifications of one command. Join those of the functions below with `+`.
class key_specs {
 public:
  constexpr key_specs() = default;
  constexpr explicit key_specs(const key_spec& spec) : specs_{spec}, size_(1) {}

  constexpr const key_spec* begin() const { return specs_.data(); }
  constexpr const key_spec* end() const { return specs_.data() + size_; }
  constexpr std::size_t size() const { return size_; }
  constexpr bool empty() const { return size_ == 0; }

  friend constexpr key_specs operator+(key_specs left, const key_specs& right) {
    for (const auto& spec : right)
      left.specs_.at(left.size_++) = spec;
    return left;
  }

 private:
  std::array<key_spec, 3> specs_{};
  std::size_t size_ = 0;
};

inline constexpr key_specs no_keys;

/// Every `step`th argument from `first` to `last`. A negative `last` counts from the end.
constexpr key_specs key_range(int first, int last, key_flag flags, int step = 1) {
  return key_specs({flags, key_spec::index{first}, key_spec::range{last < 0 ? last : last - first, step, 0}});
}
constexpr key_specs key_at(int position, key_flag flags) { return key_range(position, position, flags); }
/// All arguments from `first` on.
constexpr key_specs keys_from(int first, key_flag flags) { return key_range(first, -1, flags); }
/// `numkeys key [key ...]`, with `numkeys` at `position`. Every `step`th argument is a key.
constexpr key_specs numkeys_at(int position, key_flag flags, int step = 1) {
  return key_specs({flags, key_spec::index{position}, key_spec::keynum{step}});
}
/// The first half of the arguments after `word`, as in `STREAMS key [key ...] id [id ...]`.
constexpr key_specs half_after(std::string_view word, int start_from, key_flag flags) {
  return key_specs({flags, key_spec::keyword{word, start_from}, key_spec::range{-1, 1, 2}});
}
/// Keys that no specification can locate.
constexpr key_specs unknown_keys(key_flag flags) { return key_specs({flags, {}, {}}); }

/// A key argument of a request.
struct key_reference {
  std::size_t position;
  key_flag flags;
};

/// Finds the keys of a request where specifications cannot. The request has a valid arity.
using key_finder = std::vector<key_reference> (*)(std::span<const std::string_view> args);

/// Applies the specifications to a request. Finds no keys at all if `numkeys` is invalid or a keyword is
/// missing.
std::vector<key_reference> match_key_specs(const key_specs& specs, std::span<const std::string_view> args);

/// The key positions that COMMAND INFO reports for clients that predate key specifications. All are 0 if no
/// key has a fixed position.
struct legacy_key_range {
  int first = 0;
  int last = 0; ///< if negative, counted from the end
  int step = 0;
  bool has_movable_keys = false; ///< the range does not cover all keys
};
legacy_key_range to_legacy_range(const key_specs& specs);

} // namespace troupe::store
