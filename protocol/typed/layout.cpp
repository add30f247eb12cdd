#include "protocol/typed/layout.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"

#include <algorithm>
#include <stdexcept>

namespace troupe::typed {

namespace {

/// Skips the types that are stored as another.
const type& stored_type(const type& described) {
  return described.what == kind::converted ? stored_type(*described.parts[0].of) : described;
}

shortcut shortcut_for(const type& described) {
  if (described.what == kind::string)
    return shortcut::string;
  const bool is_signed = described.what == kind::signed_integer;
  if ((!is_signed && described.what != kind::unsigned_integer) || described.bytes < sizeof(std::uint32_t))
    return shortcut::none;
  if (described.bytes == sizeof(std::uint32_t))
    return is_signed ? shortcut::int32 : shortcut::uint32;
  return is_signed ? shortcut::int64 : shortcut::uint64;
}

arranged_type::selection select_parts(const arranged_type& owner, std::uint32_t version) {
  arranged_type::selection chosen;
  for (const auto& member : owner.parts)
    (member.since <= version && version < member.until ? chosen.stored : chosen.omitted).push_back(&member);
  if (has_names(owner.what)) {
    std::ranges::sort(chosen.stored, {}, &arranged_part::name);
    std::ranges::sort(chosen.omitted, {}, &arranged_part::name);
    if (const auto twice = std::ranges::adjacent_find(chosen.stored, {}, &arranged_part::name);
        twice != chosen.stored.end())
      throw std::invalid_argument(quote(label(*owner.source)) + " has the name " + quote((*twice)->name) +
                                  " twice. Troupe stores by name, so each needs its own");
  }
  if (owner.what != kind::enumeration)
    for (const auto* member : chosen.stored)
      chosen.steps.push_back({member->of->plain, member->position, member->of, member});
  chosen.stored_index.resize(owner.parts.size());
  for (std::size_t i = 0; i < chosen.stored.size(); ++i)
    chosen.stored_index[static_cast<std::size_t>(chosen.stored[i] - owner.parts.data())] = i;
  return chosen;
}

/// A type can contain itself only within a container or a choice, so this ends.
std::size_t min_bytes_of(const arranged_type& of, std::size_t layout) {
  if (of.what == kind::floating)
    return of.bytes;
  std::size_t sum = 0;
  if (!is_container(of.what) && !is_choice(of.what) && of.what != kind::enumeration)
    for (const auto* member : of.layouts[layout].stored)
      sum += min_bytes_of(*member->of, layout);
  return std::max<std::size_t>(of.what == kind::array ? sum * of.source->number : sum, 1);
}

class schema_writer {
 public:
  explicit schema_writer(std::size_t layout) : layout_(layout) {}

  void write(const arranged_type& of) {
    if (of.what == kind::converted)
      return write(*of.parts[0].of);
    const auto [known, is_new] = numbers_.try_emplace(&of, count_);
    if (!is_new) {
      out.byte(type_reference);
      out.number(known->second);
      return;
    }
    ++count_;
    write_head(of);
    for (const auto* member : of.layouts[layout_].stored) {
      if (has_names(of.what))
        out.text(member->name);
      if (member->of)
        write(*member->of);
    }
    if (!has_names(of.what)) // so that it does not matter whether two lists are of one C++ type
      numbers_.erase(&of);
  }

  byte_writer out;

 private:
  void write_head(const arranged_type& of) {
    out.byte(static_cast<char>(of.what));
    if (has_width(of.what))
      out.number(of.bytes);
    if (of.what == kind::array || of.what == kind::duration)
      out.number(of.source->number);
    if (of.what == kind::duration)
      out.number(of.source->divisor);
    if (has_part_count(of.what))
      out.number(of.layouts[layout_].stored.size());
  }

  std::size_t layout_, count_ = 0;
  std::map<const arranged_type*, std::size_t> numbers_;
};

} // namespace

layouts::layouts(const type& root, bool is_command) {
  std::map<const type*, arranged_type*> known;
  arrange(root, known, is_command);
  std::ranges::sort(versions_);
  versions_.erase(std::ranges::unique(versions_).begin(), versions_.end());
  std::erase(versions_, never);
  find_last_changes();
  for (auto& each : types_)
    for (const auto version : versions_)
      each.layouts.push_back(select_parts(each, version));
  for (auto& each : types_)
    for (std::size_t layout = 0; layout < versions_.size(); ++layout)
      each.layouts[layout].min_bytes = min_bytes_of(each, layout);
}

arranged_type& layouts::arrange(const type& source, std::map<const type*, arranged_type*>& known,
                                bool is_command) {
  if (const auto found = known.find(&source); found != known.end())
    return *found->second;
  auto& result = *(known[&source] = &types_.emplace_back());
  result.what = source.what;
  result.plain = shortcut_for(source);
  result.bytes = source.bytes;
  result.source = &source;
  for (const auto& member : source.parts) {
    const bool is_alternative = source.what == kind::variant;
    result.parts.push_back({.name = is_alternative ? label(*member.of) : std::string(member.name),
                            .of = member.of ? &arrange(*member.of, known, is_command) : nullptr,
                            .position = member.position,
                            .since = is_alternative ? stored_type(*member.of).since : member.since,
                            .until = is_command ? never : member.until,
                            .absent = member.absent});
    versions_.insert(versions_.end(), {result.parts.back().since, result.parts.back().until});
  }
  if (source.what == kind::enumeration)
    std::ranges::sort(result.parts, {}, [](const arranged_part& member) {
      return std::tie(member.position, member.since, member.name);
    });
  return result;
}

void layouts::find_last_changes() {
  for (bool has_risen = true; has_risen;) {
    has_risen = false;
    for (auto& each : types_)
      for (const auto& member : each.parts) {
        const auto last = std::max(
            {member.since, member.until == never ? 1 : member.until, member.of ? member.of->last_change : 1});
        has_risen |= last > each.last_change;
        each.last_change = std::max(each.last_change, last);
      }
  }
}

std::size_t layouts::index_for(std::uint32_t version) const {
  return static_cast<std::size_t>(std::ranges::upper_bound(versions_, std::max(version, 1U)) -
                                  versions_.begin()) -
         1;
}

std::string layouts::schema_of(std::size_t layout) const {
  schema_writer writer(layout);
  writer.write(root());
  auto bytes = std::move(writer.out).finish();
  if (bytes.size() > max_schema_bytes)
    throw std::invalid_argument("the names in " + quote(label(*root().source)) + " take more than 256 KiB");
  return bytes;
}

} // namespace troupe::typed
