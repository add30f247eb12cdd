#pragma once
// Finds the parts of a protocol file that match no message. A rule that needs such a part would see nothing,
// and so would seem to hold.

#include "testkit/diagnosis/protocol.hpp"

#include <mutex>

namespace troupe::diagnosis {

/// Collects what has matched in all runs of a command. Thread-safe.
class protocol_check {
 public:
  /// @param given  the contents of the protocol file
  explicit protocol_check(protocol given) : given_(std::move(given)) {}

  /// @param known  `given`, as `recognize` has completed it
  void add(const transcript& run, const protocol& known);
  /// Returns a clause for each pattern and each field that has never matched.
  std::vector<std::string> find_mismatches() const;

 private:
  /// Of a pattern that has matched.
  struct pattern_use {
    bool has_given_role = false;  ///< a message gets its role from the first pattern that matches
    std::set<std::string> fields; ///< those that were read from such a message
  };
  struct type_use {
    std::set<std::string> fields;
    bool has_message_without_role = false;
  };

  void add_message(const message& item, const protocol& known);
  void check(role part, std::size_t index, std::vector<std::string>& mismatches) const;

  const protocol given_;
  mutable std::mutex mutex_; ///< guards the members below
  std::map<std::pair<role, std::size_t>, pattern_use> patterns_;
  std::map<std::string, type_use> types_;
};

} // namespace troupe::diagnosis
