#pragma once
// A history of Elle's list-append workload.

#include "testkit/check/history/history.hpp"

#include <limits>
#include <unordered_map>

namespace troupe::transactions {

/// An interned key or element.
using symbol = std::uint32_t;

class symbol_table {
 public:
  symbol_table() = default;
  symbol_table(symbol_table&&) = default;
  symbol_table& operator=(symbol_table&&) = default;

  symbol intern(std::string_view text);
  std::string_view text(symbol id) const { return texts_[id]; }
  std::size_t size() const { return texts_.size(); }

 private:
  struct hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  std::unordered_map<std::string, symbol, hash, std::equal_to<>> ids_;
  std::vector<std::string_view> texts_; ///< views of the keys of `ids_`, whose addresses are stable
};

/// An append to a list or a read of the whole list (a micro-operation in Elle).
struct micro_op {
  enum class kind { append, read };
  micro_op::kind kind = kind::read;
  symbol key = 0;
  std::vector<symbol> elements; ///< the appended element, or the result of the read

  bool is_append() const { return kind == kind::append; }
};

/// Line numbers serve as timestamps, except that each event is later than the one before it.
using timestamp = std::size_t;
constexpr timestamp never = std::numeric_limits<timestamp>::max();

struct transaction {
  std::string client;
  std::vector<micro_op> ops; ///< read results are valid only if the completion is ok
  timestamp invoked_at = 0;
  timestamp completed_at = never; ///< `never` if indeterminate
  history::completion completion = history::completion::unknown;
};

struct list_append_history {
  symbol_table keys, elements;
  std::vector<transaction> transactions; ///< in invocation order
};

} // namespace troupe::transactions
