#pragma once
// Checks the values of a snapshot without building them, which would take several times as long as writing
// them. Its rules are those of the types' `read` functions, and the tests compare the two.

#include "protocol/snapshot_format.hpp"
#include "server/store/types/hashed_key.hpp"
#include "server/store/types/stream_id.hpp"

#include <array>
#include <forward_list>
#include <optional>
#include <utility>
#include <vector>

namespace troupe::store {

/// A view of a parser's input that is copied only if it must outlive that input.
class borrowed_text {
 public:
  void borrow(std::string_view text) {
    view_ = text;
    is_borrowed_ = true;
  }
  /// Copies the text. Call it before the input changes.
  void keep() {
    if (!std::exchange(is_borrowed_, false))
      return;
    std::string(view_).swap(copy_); // an assignment would retain the capacity of a long text
    view_ = copy_;
  }
  std::string_view view() const { return view_; }

 private:
  std::string_view view_;
  std::string copy_;
  bool is_borrowed_ = false;
};

/// Finds duplicates among the first short members of a value, which are all those of a packed one.
class duplicate_finder {
 public:
  static constexpr std::size_t max_members = 512;
  static constexpr std::size_t max_member_bytes = 256;

  /// Borrows the member. Returns false if it is known already.
  bool add(std::string_view member);
  /// See `borrowed_text::keep`.
  void keep();
  void clear();

 private:
  struct known_member {
    std::string_view text;
    std::size_t slot = 0;
  };
  std::array<known_member, max_members> members_;
  std::array<std::uint16_t, 8 * max_members> slots_{}; ///< a hash table of positions in `members_`, from 1
  std::size_t size_ = 0;
  std::size_t kept_ = 0; ///< the members that point into `copies_`
  std::forward_list<std::string> copies_;
};

/// Accepts what `read_value_header` and `read_value_members` accept, and fails with the same errors. It keeps
/// little more than the previous member, so it can miss a member that a large sorted set has with two scores.
class value_verifier {
 public:
  /// Begins a value. Returns false if the type is unknown.
  bool begin(std::string_view type);
  /// Returns the number of members that follow.
  std::uint64_t read_header(snapshot_parser& in);
  bool has_field_expiries() const { return layout_ == layout::expiring_hash; }
  /// Checks members until none is left, or the parser stops. Returns how many are left.
  std::uint64_t read_members(snapshot_parser& in, std::uint64_t members_left);

 private:
  enum class layout : std::uint8_t {
    string,
    list,
    hash,
    packed_hash,
    expiring_hash,
    set,
    packed_set,
    intset,
    sorted_set,
    packed_sorted_set,
    stream
  };

  void read_encoding(snapshot_parser& in);
  void read_member(snapshot_parser& in);
  void read_field(snapshot_parser& in);
  void read_set_member(snapshot_parser& in);
  void read_scored_member(snapshot_parser& in);
  void check_hash_order(snapshot_parser& in, std::string_view member);
  void check_integer(snapshot_parser& in, std::string_view member);
  template <class Collection>
  void check_packed(snapshot_parser& in, std::string_view member, std::size_t value_bytes = 0);
  void read_stream_record(snapshot_parser& in);
  void read_stream_entry(snapshot_parser& in);
  void read_group(snapshot_parser& in);
  void read_consumer(snapshot_parser& in);
  void read_delivery(snapshot_parser& in);

  layout layout_ = layout::string;
  std::uint64_t members_ = 0; ///< checked so far
  borrowed_text previous_;    ///< member or consumer
  std::uint64_t previous_hash_ = 0;
  double previous_score_ = 0;
  duplicate_finder duplicates_;
  std::vector<std::int64_t> integers_; ///< of an intset

  struct stream_position {
    stream_id last_id;
    std::optional<stream_id> previous_id{}; ///< of an entry, or of a pending entry of the current group
    bool has_group = false;
    std::uint64_t consumers = 0; ///< of the current group
  };
  stream_position stream_;
  borrowed_text group_;
};

} // namespace troupe::store
