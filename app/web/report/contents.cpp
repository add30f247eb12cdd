#include "app/web/report/contents.hpp"

#include "actors/json/writer.hpp"
#include "actors/system/parallel.hpp"
#include "app/web/report/pack.hpp"
#include "testkit/trace/actor_records.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <fmt/format.h>
#include <map>
#include <span>
#include <utility>

namespace troupe::web {

namespace {

/// For one field of the search, such as `term`: the rows of a chunk that have each value.
class tag_rows {
 public:
  void add(std::string_view value, std::size_t row) {
    auto found = rows_.find(value);
    auto& rows = (found != rows_.end() ? found : rows_.try_emplace(std::string(value)).first)->second;
    if (rows.empty() || rows.back() != row)
      rows.push_back(row);
  }

  void append_to(std::map<std::string, column>& columns, std::string_view field) const {
    for (const auto& [value, rows] : rows_) {
      const auto tag = fmt::format("{}:{}", field, value);
      auto& target = columns.try_emplace(tag, tag).first->second;
      for (const auto row : rows)
        target.add(static_cast<std::int64_t>(row));
    }
  }

 private:
  std::map<std::string, std::vector<std::size_t>, std::less<>> rows_;
};

struct chunk {
  std::string script, filter;
  tag_rows terms, clients, decisions, keys;
};

/// Calls `visit` with the rest of the text after each occurrence of the prefix.
template <class Visitor>
void for_each_after(std::string_view prefix, std::string_view text, const Visitor& visit) {
  // Faster than `find`, which stops at every quote.
  while (const auto* const found =
             static_cast<const char*>(::memmem(text.data(), text.size(), prefix.data(), prefix.size()))) {
    text = {found + prefix.size(), text.data() + text.size()};
    visit(text);
  }
}

/// Returns the text up to the quote that ends a JSON string. Escapes stay as they are.
std::string_view until_closing_quote(std::string_view text) {
  std::size_t end = 0;
  while (end < text.size() && text[end] != '"')
    end += text[end] == '\\' ? 2 : 1;
  return text.substr(0, end);
}

/// Sets one bit for each four consecutive bytes, whatever their case. A word can be in the text only if the
/// bits of all its 4-grams are set.
std::string make_filter(std::string_view text, std::size_t bytes) {
  static_assert(std::endian::native == std::endian::little);
  constexpr std::uint32_t lower_case = 0x2020'2020, multiplier = 0x9e37'79b1;
  constexpr unsigned hash_bits = 22;
  const auto bits = std::min<std::uint64_t>(8 * bytes, 1U << hash_bits);
  std::vector<std::uint8_t> is_set(bits); // faster than bits: a byte can be set without being read
  const std::span slots(is_set);
  std::uint32_t gram = 0;
  for (std::size_t at = 0; at + sizeof gram <= text.size(); ++at) {
    std::memcpy(&gram, &text[at], sizeof gram);
    const std::uint64_t hash = ((gram | lower_case) * multiplier) >> (32 - hash_bits);
    slots[(hash * bits) >> hash_bits] = 1;
  }
  std::string filter(bits / 8, '\0');
  for (std::size_t bit = 0; bit < bits; ++bit)
    filter[bit / 8] = static_cast<char>(filter[bit / 8] | (is_set[bit] << (bit % 8)));
  return filter;
}

chunk format_chunk(const trace::timeline& timeline, std::size_t number) {
  const auto& records = timeline.records();
  const auto first = number * records_per_chunk;
  chunk result;
  std::string text;
  for (auto row = first; row < std::min(records.size(), first + records_per_chunk); ++row) {
    const auto& record = records[row];
    const auto begin = text.size();
    text.append(record.content.view()).append("\t").append(record.raft.view());
    const auto json = std::string_view(text).substr(begin);
    for_each_after(R"("term":)", json, [&](std::string_view rest) {
      result.terms.add(rest.substr(0, rest.find_first_not_of("-0123456789")), row);
    });
    for_each_after(R"("client":")", json,
                   [&](std::string_view rest) { result.clients.add(until_closing_quote(rest), row); });
    if (record.kind == trace::event_kind::actor)
      for (const auto& value : trace::values_in(record))
        result.keys.add(value, row);
    for (std::size_t count = 0; const auto& sentence : trace::describe_decisions(record)) {
      const auto& made = record.decisions[count++];
      const std::string_view act = trace::name_of(made.what), reason = trace::name_of(made.why.kind);
      result.decisions.add(act, row);
      result.decisions.add(reason, row);
      text += fmt::format("\t{} {} {}", act, reason, sentence);
    }
    text += '\n';
  }
  result.script = format_script(fmt::format("contents-{}", number), text);
  // The compressed size estimates how many 4-grams differ. This sets a fifth to a half of the bits.
  result.filter = make_filter(text, result.script.size() / 10);
  return result;
}

std::string format_tags(const std::vector<chunk>& chunks) {
  std::map<std::string, column> by_tag;
  for (const auto& next : chunks) {
    next.terms.append_to(by_tag, "term");
    next.clients.append_to(by_tag, "client");
    next.decisions.append_to(by_tag, "type");
    next.keys.append_to(by_tag, "key");
  }
  std::vector<column> columns;
  columns.reserve(by_tag.size());
  for (auto& [tag, rows] : by_tag)
    columns.push_back(std::move(rows));
  std::string header;
  json::json_writer out(header);
  out.object([&] { describe_columns(out, columns); });
  return format_script("tags", pack(header, columns));
}

} // namespace

contents format_contents(const trace::timeline& timeline) {
  std::vector<chunk> chunks((timeline.records().size() + records_per_chunk - 1) / records_per_chunk);
  parallel_for_batches(chunks.size(), 1,
                       [&](std::size_t number) { chunks[number] = format_chunk(timeline, number); });
  contents result;
  std::string filters;
  for (auto& next : chunks) {
    result.chunks.push_back(std::move(next.script));
    append_with_size(filters, std::exchange(next.filter, {}));
  }
  result.tags = format_tags(chunks);
  result.filters = format_script("filters", filters);
  return result;
}

} // namespace troupe::web
