#include "protocol/typed/codec.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"

#include <algorithm>
#include <set>

namespace troupe::typed {

namespace {

constexpr std::size_t max_named_differences = 4;

void list_absent_values(const arranged_type& of, std::size_t layout, const std::string& path,
                        std::set<const arranged_type*>& seen, byte_writer& out) {
  if (of.what == kind::enumeration || !seen.insert(&of).second)
    return;
  const auto& chosen = of.layouts[layout];
  for (const auto* field : chosen.omitted)
    if (of.what == kind::record) {
      out.text(path + '.' + field->name);
      out.text(field->absent_data);
    }
  for (std::size_t i = 0; i < chosen.stored.size(); ++i) {
    const auto& member = *chosen.stored[i];
    const auto step = has_names(of.what) ? '.' + member.name
                      : of.what == kind::tuple || is_map(of.what) || of.what == kind::expected
                          ? '.' + std::to_string(i)
                          : "";
    list_absent_values(*member.of, layout, path + step, seen, out);
  }
}

std::string join_differences(const std::vector<std::string>& all) {
  auto text = all.front();
  for (std::size_t i = 1; i < std::min(all.size(), max_named_differences); ++i)
    text += "; " + all[i];
  return all.size() > max_named_differences ? text + "; and more" : text;
}

} // namespace

codec::codec(const type& root, std::string name, bool is_command)
    : name_(std::move(name)), layouts_(root, is_command) {
  encode_absent_fields();
  for (std::size_t layout = 0; layout < layouts_.versions().size(); ++layout) {
    byte_writer head, absent;
    head.raw(document_mark);
    head.text(layouts_.schema_of(layout));
    heads_.push_back(std::move(head).finish());
    std::set<const arranged_type*> seen;
    list_absent_values(layouts_.root(), layout, "", seen, absent);
    absent_values_.push_back(std::move(absent).finish());
  }
}

/// Each is encoded for the version that has added its field, so later changes of its type do not alter it.
void codec::encode_absent_fields() {
  for (auto& owner : layouts_.types())
    for (auto& field : owner.parts) {
      if (!field.absent)
        continue;
      field.absent_version = field.since;
      while (const auto* const newer =
                 newest_part(*field.of, field.absent, field.absent_version, new_fields::dropped))
        field.absent_version = newer->since;
      field.absent_layout = layouts_.index_for(field.absent_version);
      byte_writer out;
      encode_value(*field.of, field.absent_layout, field.absent, out);
      field.absent_data = std::move(out).finish();
    }
}

std::uint32_t codec::version_for(const void* value, std::uint32_t version, new_fields policy) const {
  // A later layout has further fields, whose values may be newer still.
  while (const auto* const newer = newest_part(root(), value, version, policy))
    version = newer->since;
  return version;
}

void codec::encode(const void* value, std::uint32_t version, byte_writer& out) const {
  const auto layout = layouts_.index_for(version);
  out.raw(heads_[layout]);
  encode_value(root(), layout, value, out);
}

std::string codec::encode(const void* value, std::uint32_t version) const {
  const auto layout = layouts_.index_for(version);
  // Room for one number, so that the shortest replies fit into a string without an allocation.
  byte_writer out(heads_[layout].size() + (root().parts.empty() ? 0 : 100));
  encode(value, version, out);
  return std::move(out).finish();
}

std::uint32_t codec::decode(std::string_view document, void* value, std::uint32_t version) const {
  const auto first = version == 0 ? 0 : layouts_.index_for(version);
  const auto last = version == 0 ? heads_.size() - 1 : first;
  auto layout = first;
  while (layout <= last && !document.starts_with(heads_[layout]))
    ++layout;
  std::string_view data;
  if (layout <= last) {
    data = document.substr(heads_[layout].size());
  } else {
    const auto parts = split_document(document);
    layout = find_layout(parts.schema, first, last);
    data = parts.data;
  }
  decode_value(root(), layout, data, value);
  return layouts_.versions()[layout];
}

/// Schemas with other bytes can still be equal, if one struct has been divided into two with the same fields.
std::size_t codec::find_layout(std::string_view stored_bytes, std::size_t first, std::size_t last) const {
  const schema stored(stored_bytes);
  std::vector<std::string> fewest;
  for (auto layout = first; layout <= last; ++layout) {
    auto found = differences(stored, schema(split_document(heads_[layout]).schema), name_);
    if (found.empty())
      return layout;
    if (fewest.empty() || found.size() <= fewest.size())
      fewest = std::move(found);
  }
  throw unreadable(join_differences(fewest));
}

void codec::check_absent_values(std::string_view others, std::uint32_t version) const {
  if (others == absent_values(version))
    return;
  for (byte_reader theirs(others); !theirs.rest().empty();) {
    const auto path = theirs.text();
    const auto value = theirs.text();
    for (byte_reader ours(absent_values(version)); !ours.rest().empty();) {
      const bool is_same_field = ours.text() == path;
      if (ours.text() != value && is_same_field)
        throw unreadable("the field " + quote(name_ + std::string(path), 200) +
                         " was omitted at another absent value than this program declares");
    }
  }
}

} // namespace troupe::typed
