#pragma once
// What clients asked of a store of lists, a transaction at a time, and what they were told.

#include "testkit/check/history/history.hpp"

#include <limits>
#include <unordered_map>

namespace troupe::transactions {

/// A key or an element. Histories repeat the same ones often, so each has a number.
using name = std::uint32_t;

class name_table {
 public:
  name_table() = default;
  name_table(name_table&&) = default;
  name_table& operator=(name_table&&) = default;

  name number_of(std::string_view text);
  std::string_view text(name n) const { return texts_[n]; }
  std::size_t size() const { return texts_.size(); }

 private:
  struct hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  std::unordered_map<std::string, name, hash, std::equal_to<>> numbers_;
  std::vector<std::string_view> texts_; ///< of the keys of `numbers_`, which stay where they are
};

/// One append to a list, or one read of all of it.
struct step {
  enum class kind { append, read };
  step::kind kind = kind::read;
  name key = 0;
  std::vector<name> elements; ///< the one that is appended, or all that were read

  bool is_append() const { return kind == kind::append; }
};

/// Times are numbers of lines.
using moment = std::size_t;
constexpr moment never = std::numeric_limits<moment>::max();

struct transaction {
  std::string client;
  std::vector<step> steps; ///< what was read is known only if the ending is ok
  moment begun = 0;
  moment ended = never; ///< when the answer came
  history::ending ending = history::ending::unknown;
};

struct history_of_lists {
  name_table keys, elements;
  std::vector<transaction> transactions; ///< as they began
};

} // namespace troupe::transactions
