#pragma once
// What an import has to leave out. It goes on with the rest.

#include <set>
#include <string>

namespace troupe::admin {

struct omission {
  std::string subject; ///< `database 0, "key"`
  std::string reason;
  bool loses_data = true; ///< false for an empty collection
};

class omission_log {
 public:
  /// Prints a warning, once for each subject and for a limited number of subjects.
  void add(const omission& omitted);
  /// Prints the totals, if there are any. Returns whether no data was lost.
  bool summarize() const;

 private:
  std::set<std::string> subjects_;
  std::size_t losses_ = 0;
};

/// Prints a line to standard output at once, because a script may be waiting for it.
void announce(const std::string& line);

} // namespace troupe::admin
