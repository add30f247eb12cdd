#pragma once
// What is said about judged histories.

#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/transactions/check.hpp"

namespace troupe::check {

/// The format of transactions over lists, as on a command line.
constexpr const char* list_append = "list-append";

/// A file that was read and judged, or could not be read.
struct judged_file {
  std::string path;
  history::format format = history::format::troupe;
  std::size_t operations = 0;
  history::check_result result;
  /// In place of `format` and `result`, if it is a history of lists.
  std::optional<transactions::check_result> lists;
  std::string error;          ///< why it could not be read; empty if it could
  std::size_t error_line = 0; ///< 0 if it is not about a line
};

/// `FILE: verdict`, and indented below what there is to say about it.
std::string format_text(const judged_file& file);

/// `FILE:LINE: reason`, for a file that could not be read.
std::string format_error(const judged_file& file);

/// Everything about all files, as docs/histories.md describes.
std::string format_json(const std::vector<judged_file>& files);

} // namespace troupe::check
