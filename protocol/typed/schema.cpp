#include "protocol/typed/schema.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

namespace troupe::typed {

namespace {

constexpr std::size_t max_path_bytes = 200;
/// A damaged schema can have millions.
constexpr std::size_t max_differences = 100;

/// Returns how many parts each type of a kind has, unless `has_part_count`.
std::size_t implied_parts(kind what) {
  switch (what) {
  case kind::nothing:
  case kind::boolean:
  case kind::byte:
  case kind::signed_integer:
  case kind::unsigned_integer:
  case kind::floating:
  case kind::string:
    return 0;
  case kind::duration:
  case kind::array:
  case kind::list:
  case kind::set:
  case kind::multiset:
    return 1;
  case kind::map:
  case kind::multimap:
  case kind::optional:
  case kind::expected:
    return 2;
  default:
    byte_reader::fail("its schema has an unknown kind of type");
  }
}

std::string_view kind_name(kind what) {
  constexpr std::pair<kind, std::string_view> names[] = {{kind::nothing, "nothing"},
                                                         {kind::boolean, "bool"},
                                                         {kind::byte, "byte"},
                                                         {kind::signed_integer, "int"},
                                                         {kind::unsigned_integer, "uint"},
                                                         {kind::floating, "float"},
                                                         {kind::string, "string"},
                                                         {kind::duration, "duration"},
                                                         {kind::enumeration, "enum"},
                                                         {kind::record, "struct"},
                                                         {kind::tuple, "tuple"},
                                                         {kind::array, "array"},
                                                         {kind::list, "list"},
                                                         {kind::set, "set"},
                                                         {kind::multiset, "multiset"},
                                                         {kind::map, "map"},
                                                         {kind::multimap, "multimap"},
                                                         {kind::optional, "optional"},
                                                         {kind::expected, "expected"},
                                                         {kind::variant, "variant"}};
  return std::ranges::find(names, what, &std::pair<kind, std::string_view>::first)->second;
}

/// @param budget  how many more types it may name, since a type can contain itself
std::string label_within(const type& described, std::size_t& budget) {
  if (budget == 0)
    return "...";
  --budget;
  if (described.what == kind::converted)
    return label_within(*described.parts[0].of, budget);
  std::string text(described.name.empty() ? kind_name(described.what) : described.name);
  if (has_width(described.what))
    text += std::to_string(described.bytes * 8);
  if (has_names(described.what) || described.parts.empty())
    return text;
  char separator = '<';
  for (std::size_t i = described.what == kind::optional; i < described.parts.size() && budget > 0; ++i)
    text += std::exchange(separator, ',') + label_within(*described.parts[i].of, budget);
  if (described.what == kind::array || described.what == kind::duration)
    text += ',' + std::to_string(described.number);
  if (described.what == kind::duration)
    text += '/' + std::to_string(described.divisor);
  return text + '>';
}

class comparison {
 public:
  /// Returns the number of paths to a name that both types have.
  std::size_t compare(const type& stored, const type& current, const std::string& path) {
    const auto [known, is_new] = shared_names_.try_emplace({&stored, &current});
    auto& shared = known->second;
    if (!is_new)
      return shared;
    if (stored.what != current.what || stored.bytes != current.bytes || stored.number != current.number ||
        stored.divisor != current.divisor ||
        (!has_names(stored.what) && stored.parts.size() != current.parts.size())) {
      add(shown(path) + " is stored as " + label(stored) + ", but is now " + label(current));
      return 0;
    }
    const nesting level(depth_);
    if (has_names(stored.what))
      shared = compare_names(stored, current, path);
    else
      for (std::size_t i = 0; i < stored.parts.size(); ++i)
        shared += compare(*stored.parts[i].of, *current.parts[i].of, path);
    return shared;
  }

  std::vector<std::string> found;

 private:
  static std::string shown(const std::string& path) { return quote(path, max_path_bytes); }
  void add(std::string difference) {
    if (found.size() < max_differences)
      found.push_back(std::move(difference));
  }

  static const part* find(const type& owner, std::string_view name) {
    const auto at = std::ranges::lower_bound(owner.parts, name, {}, &part::name);
    return at != owner.parts.end() && at->name == name ? &*at : nullptr;
  }

  std::size_t compare_names(const type& stored, const type& current, const std::string& path) {
    const std::string noun = stored.what == kind::record    ? "field "
                             : stored.what == kind::variant ? "alternative "
                                                            : "enumerator ";
    const auto path_of = [&](const part& member) { return path + '.' + std::string(member.name); };
    for (const auto& member : stored.parts)
      if (found.size() < max_differences && !find(current, member.name))
        add("the stored " + noun + shown(path_of(member)) +
            " is unknown to this program, and is not declared as renamed");
    std::size_t shared = 0;
    for (const auto& member : current.parts)
      if (const auto* const old = find(stored, member.name); !old)
        add("the " + noun + shown(path_of(member)) + " is not stored, and is not declared as added");
      else
        shared += 1 + (member.of ? compare(*old->of, *member.of, path_of(member)) : 0);
    return shared;
  }

  std::map<std::pair<const type*, const type*>, std::size_t> shared_names_;
  std::size_t depth_ = 0;
};

} // namespace

document_view split_document(std::string_view document) {
  if (!document.starts_with(document_mark))
    throw unreadable("the data was not written by a typed state machine");
  byte_reader in(document.substr(document_mark.size()));
  const auto described = in.text();
  return {described, in.rest()};
}

schema::schema(std::string_view bytes) {
  if (bytes.size() > max_schema_bytes)
    byte_reader::fail("its schema is too large");
  byte_reader in(bytes);
  std::size_t depth = 0;
  parse(in, depth);
  in.expect_end();
}

const type& schema::parse(byte_reader& in, std::size_t& depth) {
  const nesting level(depth);
  const auto letter = static_cast<char>(in.byte());
  if (letter == type_reference && !types_.empty())
    return types_[in.number(types_.size() - 1)];
  auto& result = types_.emplace_back();
  const auto what = result.what = static_cast<kind>(letter);
  if (has_width(what)) {
    result.bytes = in.number(sizeof(std::uint64_t));
    if (!std::has_single_bit(result.bytes) || (what == kind::floating && result.bytes < sizeof(float)))
      byte_reader::fail("its schema has an impossible width");
  }
  if (what == kind::array || what == kind::duration)
    result.number = in.number();
  if (what == kind::duration)
    result.divisor = in.number();
  for (auto count = has_part_count(what) ? in.number() : implied_parts(what); count > 0; --count) {
    const auto name = has_names(what) ? in.text() : std::string_view();
    if (has_names(what) && !result.parts.empty() && name <= result.parts.back().name)
      byte_reader::fail("the names in its schema are out of order");
    result.parts.push_back({.name = name, .of = what == kind::enumeration ? nullptr : &parse(in, depth)});
  }
  return result;
}

std::string label(const type& described) {
  std::size_t budget = 32;
  return label_within(described, budget);
}

std::vector<std::string> differences(const schema& stored, const schema& current, std::string_view name) {
  comparison both;
  both.compare(stored.root(), current.root(), std::string(name));
  return std::move(both.found);
}

std::size_t shared_names(const schema& stored, const schema& current) {
  return comparison().compare(stored.root(), current.root(), "");
}

} // namespace troupe::typed
