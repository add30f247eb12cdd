#pragma once
// The contents of the records in the HTML report, and the index with which the viewer searches them without
// decompressing all. app/web/src/model/search_index.ts reads that index. Private to app/web/report.

#include "testkit/trace/reader.hpp"

#include <string>
#include <vector>

namespace troupe::web {

/// Large enough to compress well, small enough to inflate on a click.
inline constexpr std::size_t records_per_chunk = 2'000;

/// Script elements for the page.
struct contents {
  /// A chunk has one line per record: the content, the Raft state changes and each decision, with tabs
  /// between them. A decision is a sentence, after the names of its act and its reason. Compact JSON contains
  /// no tabs or newlines, and the page replaces ids with names.
  std::vector<std::string> chunks;
  /// A column of rows for each tag, such as `term:3`, `client:C001` or `type:commits`. A Bloom filter would
  /// not help with these, because most chunks have them.
  std::string tags;
  /// A Bloom filter of each chunk's 4-grams, with which a search skips chunks. Each follows its own size
  /// (u32).
  std::string filters;
};

contents format_contents(const trace::timeline& timeline);

} // namespace troupe::web
