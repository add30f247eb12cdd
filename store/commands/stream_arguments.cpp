#include "store/commands/stream_arguments.hpp"

#include <fmt/format.h>

namespace troupe::kv {

namespace {

enum class bound : unsigned char { first, last };

stream_id bound_at(const call& c, std::size_t n, bound which) {
  const auto missing = which == bound::first ? 0 : UINT64_MAX;
  if (c[n] == "-")
    return {};
  if (c[n] == "+")
    return greatest_id;
  const bool is_outside = c[n].size() > 1 && c[n][0] == '(';
  const auto id = parse_id(c[n].substr(is_outside ? 1 : 0), missing);
  if (!id)
    throw invalid_id();
  if (!is_outside)
    return *id;
  if (const auto inside = which == bound::first ? id->next() : id->previous())
    return *inside;
  throw refusal{fmt::format("ERR invalid {} ID for the interval", which == bound::first ? "start" : "end")};
}

} // namespace

refusal invalid_id() { return {"ERR Invalid stream ID specified as stream command argument"}; }

stream_id id_at(const call& c, std::size_t n) {
  if (const auto id = parse_id(c[n], 0))
    return *id;
  throw invalid_id();
}

std::vector<stream_id> ids_from(const call& c, std::size_t n) {
  std::vector<stream_id> all;
  for (; n < c.size(); ++n)
    all.push_back(id_at(c, n));
  return all;
}

stream_id first_at(const call& c, std::size_t n) { return bound_at(c, n, bound::first); }
stream_id last_at(const call& c, std::size_t n) { return bound_at(c, n, bound::last); }

refusal no_such_group(std::string_view key, std::string_view group, std::string_view more) {
  return {fmt::format("NOGROUP No such key '{}' or consumer group '{}'{}", key, group, more)};
}

refusal no_such_group_of_key(std::string_view key, std::string_view group) {
  return {fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", group, key)};
}

void answer_entry(reply& out, const stream::entry_tree::entry& e) {
  if (!out.expect(e.value.size()))
    return;
  packed_words fields(e.value);
  out.array(2);
  out.text(to_text(e.key));
  out.array(fields.count());
  while (!fields.empty())
    out.text(fields.next());
}

void answer_entries(reply& out, const stream& s, range places, bool is_reversed) {
  out.array(places.size());
  for (std::size_t n = 0; n < places.size() && !out.is_full(); ++n)
    answer_entry(out, s.entries().at(is_reversed ? places.end - 1 - n : places.begin + n));
}

} // namespace troupe::kv
