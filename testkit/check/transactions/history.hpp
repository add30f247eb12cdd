#pragma once
// A history of Elle's list-append workload.

#include "testkit/check/history/history.hpp"

#include <limits>
#include <unordered_map>

namespace troupe::transactions {

/// An interned key or element.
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
  std::vector<std::string_view> texts_; ///< views of the keys of `ids_`, whose addresses are stable
};

/// An append to a list or a read of the whole list (a micro-operation in Elle).
struct step {
  enum class kind { append, read };
  step::kind kind = kind::read;
  name key = 0;
  std::vector<name> elements; ///< the appended element, or the result of the read

  bool is_append() const { return kind == kind::append; }
};

/// Line numbers serve as timestamps.
using moment = std::size_t;
constexpr moment never = std::numeric_limits<moment>::max();

struct transaction {
  std::string client;
  std::vector<step> steps; ///< read results are valid only if the completion is ok
  moment begun = 0;
  moment ended = never; ///< `never` if indeterminate
  history::ending ending = history::ending::unknown;
};

struct history_of_lists {
  name_table keys, elements;
  std::vector<transaction> transactions; ///< in invocation order
};

} // namespace troupe::transactions
