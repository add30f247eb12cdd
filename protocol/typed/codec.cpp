#include "protocol/typed/codec.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"

#include <algorithm>
#include <functional>
#include <set>

namespace troupe::typed {

namespace {

constexpr std::size_t max_named_differences = 4;

/// Lists a field once for each path to it, because another program may have another struct on each.
/// @param outer  the types on the path, which ends where one repeats
void list_absent_values(const arranged_type& of, std::size_t layout, const std::string& path,
                        std::set<const arranged_type*>& outer, byte_writer& out) {
  if (of.what == kind::enumeration || of.last_change == 1 || !outer.insert(&of).second)
    return;
  const auto& chosen = of.layouts[layout];
  for (const auto* field : chosen.omitted)
    if (of.what == kind::record) {
      out.text(path + '.' + field->name);
      out.text(schema_of(*field->of, field->absent_layout) + field->absent_data);
      list_absent_values(*field->of, field->absent_layout, path + '.' + field->name, outer, out);
    }
  if (out.written() > max_schema_bytes)
    throw std::invalid_argument("the added fields of a command take more than 256 KiB");
  for (std::size_t i = 0; i < chosen.stored.size(); ++i) {
    const auto& member = *chosen.stored[i];
    const auto step = has_names(of.what) ? '.' + member.name
                      : of.what == kind::tuple || is_map(of.what) || of.what == kind::expected
                          ? '.' + std::to_string(i)
                          : "";
    list_absent_values(*member.of, layout, path + step, outer, out);
  }
  outer.erase(&of);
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
    head.text(schema_of(layouts_.root(), layout));
    heads_.push_back(std::move(head).finish());
    if (std::set<const arranged_type*> outer; is_command)
      list_absent_values(layouts_.root(), layout, "", outer, absent);
    absent_values_.push_back(std::move(absent).finish());
  }
}

/// Each is encoded for the version that has added its field, so later changes of its type do not alter it.
void codec::encode_absent_fields() {
  std::vector<arranged_part*> fields;
  for (auto& owner : layouts_.types())
    for (auto& field : owner.parts)
      if (field.absent)
        fields.push_back(&field);
  // `newest_part` needs the absent values of the newer fields.
  std::ranges::sort(fields, std::greater(), &arranged_part::since);
  for (auto* field : fields) {
    field->absent_version = field->since;
    while (const auto* const newer =
               newest_part(*field->of, field->absent, field->absent_version, new_fields::dropped))
      field->absent_version = newer->since;
    field->absent_layout = layouts_.index_for(field->absent_version);
    byte_writer out;
    encode_value(*field->of, field->absent_layout, field->absent, out);
    field->absent_data = std::move(out).finish();
  }
}

void codec::load_absent_values() const {
  for (const auto& owner : layouts_.types())
    for (const auto& field : owner.parts)
      try {
        if (field.absent)
          decode_value(*field.of, field.absent_layout, field.absent_data, const_cast<void*>(field.absent));
      } catch (const unreadable& error) {
        throw std::invalid_argument("the field " + quote(field.name) + " of " + quote(owner.source->name) +
                                    " cannot get its value for the versions that lack it: " + error.what());
      }
}

void codec::check_layouts_differ() const {
  for (std::size_t layout = 0; layout < heads_.size(); ++layout) {
    const auto first = static_cast<std::size_t>(std::ranges::find(heads_, heads_[layout]) - heads_.begin());
    for (const auto* owner : types_within(root(), layout)) {
      const auto& stored = owner->layouts[layout].stored;
      const auto other = std::ranges::mismatch(stored, owner->layouts[first].stored).in1;
      if (other != stored.end())
        throw std::invalid_argument("in " + name_ + ", the field " + quote((*other)->name) +
                                    " has the name and the type of a removed one. Give it another name");
    }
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
  } else if (document == unwritable) {
    throw unreadable("the value is nested too deeply, or has a variant that has lost its value");
  } else {
    const auto parts = split_document(document);
    layout = find_layout(parts.schema, first, last);
    data = parts.data;
  }
  decode_value(root(), layout, data, value);
  return layouts_.versions()[layout];
}

/// Finds a layout whose schema is equal, although its bytes are not. Otherwise it describes the differences
/// from the layout that has most of the stored names.
std::size_t codec::find_layout(std::string_view stored_bytes, std::size_t first, std::size_t last) const {
  const schema stored(stored_bytes);
  std::vector<std::string> closest;
  std::size_t most_shared = 0;
  for (auto layout = first; layout <= last; ++layout) {
    const schema current(split_document(heads_[layout]).schema);
    auto found = differences(stored, current, name_);
    if (found.empty())
      return layout;
    const auto shared = shared_names(stored, current);
    if (layout == first || shared > most_shared ||
        (shared == most_shared && found.size() <= closest.size())) {
      closest = std::move(found);
      most_shared = shared;
    }
  }
  throw unreadable(join_differences(closest));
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
