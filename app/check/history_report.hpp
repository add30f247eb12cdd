#pragma once
// Text and JSON reports of `troupe-check history`.

#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/transactions/check.hpp"

namespace troupe::check {

/// The --format name of Elle's list-append histories.
constexpr const char* list_append = "list-append";

/// The verdict for one file, or the error that prevented reading it.
struct checked_file {
  std::string path;
  history::format format = history::format::troupe;
  std::size_t operations = 0;
  std::string missing_success; ///< why any store would pass, so that the verdict is unknown
  history::check_result result;
  /// Set instead of `format` and `result` for a list-append history.
  std::optional<transactions::check_result> txn_result;
  /// A value that the counterexample observes before any write has completed; empty if there is none.
  std::string possible_initial_value;
  std::string error;          ///< empty if the file was read
  std::size_t error_line = 0; ///< 0 if the error has no line number
};

/// `FILE: verdict`, followed by indented details.
std::string format_text(const checked_file& file);

/// `FILE:LINE: reason`, for a file that could not be read.
std::string format_error(const checked_file& file);

/// The JSON report specified in docs/histories.md.
std::string format_json(const std::vector<checked_file>& files);

} // namespace troupe::check
