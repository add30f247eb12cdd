#pragma once
// The per-format history parsers and their shared helpers.

#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/read.hpp"

#include <map>

namespace troupe::history {

/// The key of a register that has no name in its history.
inline constexpr std::string_view register_name = "register";

/// Explains why a function of another of Jepsen's workloads, such as `:add`, is refused.
inline constexpr std::string_view other_workloads = "counters, sets, queues and locks are not supported";

/// Whether the value is `[key value]`, or for a cas `[key [from to]]`, as jepsen.independent writes it.
bool is_keyed(edn_reader value, operation_kind kind);

operations read_troupe(std::string_view text);
bool has_jepsen_operation(std::string_view text);
operations read_jepsen(std::string_view text);
operations read_edn(std::string_view text);

/// Validates the whole input up front, because its strings end up in reports. Throws read_error.
void check_utf8(std::string_view text);

/// Calls `read_line(line, number)` for each non-blank line, without the line terminator.
template <class ReadLine>
void for_each_line(std::string_view text, ReadLine read_line) {
  for (std::size_t line_number = 1; !text.empty(); ++line_number) {
    const auto end = std::min(text.find('\n'), text.size());
    auto line = text.substr(0, end);
    if (line.ends_with('\r'))
      line.remove_suffix(1);
    if (line.find_first_not_of(" \t,") != line.npos)
      read_line(line, line_number);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
}

/// Pairs each invocation with its completion. Line numbers serve as timestamps, except that each event is
/// later than the one before it.
class line_pairing {
 public:
  /// Throws read_error if the process already has a pending operation.
  void on_invoke(std::size_t line, operation op);
  /// Throws read_error unless the process has a pending operation with this kind and, if given, this key.
  operation& on_complete(std::size_t line, const std::string& process, operation_kind kind,
                         std::optional<std::string_view> key, completion completion_type);
  operations take() { return std::move(history_); }

 private:
  struct pending_operation {
    std::size_t index = 0;      ///< index in history_
    bool indeterminate = false; ///< completed with :info, so it stays pending
  };

  std::int64_t next_time(std::size_t line) {
    return time_ = std::max(time_ + 1, static_cast<std::int64_t>(line));
  }

  std::int64_t time_ = 0;
  operations history_;
  std::map<std::string, pending_operation, std::less<>> pending_;
};

} // namespace troupe::history
