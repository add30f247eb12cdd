#include "protocol/typed/layout.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"

#include <algorithm>
#include <ranges>
#include <set>
#include <stdexcept>

namespace troupe::typed {

namespace {

/// Skips the types that are stored as another.
template <class Type>
const Type* stored_type(const Type* of) {
  return of->what == kind::converted ? stored_type(of->parts[0].of) : of;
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

bool has_order_of_source(const arranged_type& key, std::size_t layout) {
  return std::ranges::any_of(types_within(key, layout), [&](const arranged_type* within) {
    return has_names(within->what) && within->layouts[layout].stored.size() > 1;
  });
}

class schema_writer {
 public:
  schema_writer(const arranged_type& root, std::size_t layout) : layout_(layout) { find_equal_types(root); }

  void write(const arranged_type& described, byte_writer& out) {
    const auto& of = *stored_type(&described);
    const auto [known, is_new] = numbers_.try_emplace(classes_[&of], count_);
    if (!is_new) {
      out.byte(type_reference);
      out.number(known->second);
      return;
    }
    ++count_;
    write_one(of, out, [&](const arranged_type& inner) { write(inner, out); });
    if (!has_names(of.what))
      numbers_.erase(known);
  }

 private:
  void write_one(const arranged_type& of, byte_writer& out, auto write_inner) const {
    const auto& stored = of.layouts[layout_].stored;
    out.byte(static_cast<char>(of.what));
    if (has_width(of.what))
      out.number(of.bytes);
    if (of.what == kind::array || of.what == kind::duration)
      out.number(of.source->number);
    if (of.what == kind::duration)
      out.number(of.source->divisor);
    if (has_part_count(of.what))
      out.number(stored.size());
    for (const auto* member : stored) {
      if (has_names(of.what))
        out.text(member->name);
      if (member->of)
        write_inner(*member->of);
    }
  }

  /// Begins with one class for all types, and divides the classes until the members of each look the same.
  /// This is Moore's algorithm, which also works for the types that contain themselves.
  void find_equal_types(const arranged_type& root) {
    const auto all = types_within(root, layout_);
    for (std::size_t class_count = 0;;) {
      std::map<std::string, std::size_t> looks;
      std::map<const arranged_type*, std::size_t> divided;
      for (const auto* of : all) {
        byte_writer look;
        write_one(*stored_type(of), look, [&](const arranged_type& inner) { look.number(classes_[&inner]); });
        divided[of] = looks.try_emplace(std::move(look).finish(), looks.size()).first->second;
      }
      classes_ = std::move(divided);
      if (std::exchange(class_count, looks.size()) == looks.size())
        return;
    }
  }

  std::size_t layout_, count_ = 0;
  std::map<const arranged_type*, std::size_t> classes_; ///< the same number for equal types
  std::map<std::size_t, std::size_t> numbers_;          ///< of the classes that a reference can name
};

void sort_enumerators(arranged_type& of) {
  std::ranges::sort(of.parts, {}, &arranged_part::position);
  // An alias such as `last` may later stand for another value, which would alter all that is stored as it.
  if (const auto twice = std::ranges::adjacent_find(of.parts, {}, &arranged_part::position);
      twice != of.parts.end())
    throw std::invalid_argument("the enumerators " + quote(twice[0].name) + " and " + quote(twice[1].name) +
                                " have the same number. List only one of them in a TROUPE_ENUM");
}

} // namespace

std::vector<const arranged_type*> types_within(const arranged_type& of, std::size_t layout) {
  std::vector all{&of};
  std::set seen{&of};
  for (std::size_t next = 0; next < all.size(); ++next)
    for (const auto* member : all[next]->layouts[layout].stored)
      if (member->of && seen.insert(member->of).second)
        all.push_back(member->of);
  return all;
}

std::string schema_of(const arranged_type& of, std::size_t layout) {
  byte_writer out;
  schema_writer(of, layout).write(of, out);
  if (out.written() > max_schema_bytes)
    throw std::invalid_argument("the names in " + quote(label(*of.source)) + " take more than 256 KiB");
  return std::move(out).finish();
}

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
  for (std::size_t layout = 0; layout < versions_.size(); ++layout) {
    check_keys(layout);
    for (auto& each : types_) {
      each.layouts[layout].min_bytes = min_bytes_of(each, layout);
      for (std::size_t sum = 0; auto& field : each.layouts[layout].steps | std::views::reverse)
        field.later_bytes = std::exchange(sum, sum + min_bytes_of(*field.of, layout));
      each.layouts[layout].sorts_items = (each.what == kind::set || each.what == kind::map) &&
                                         has_order_of_source(*each.parts[0].of, layout);
    }
  }
}

/// Keys that differ only in a removed field would be stored as the same key.
void layouts::check_keys(std::size_t layout) const {
  for (const auto* owner : types_within(root(), layout))
    if (has_keys(owner->what))
      for (const auto* key : types_within(*owner->parts[0].of, layout))
        for (const auto* field : key->layouts[layout].omitted)
          if (field->until <= versions_[layout])
            throw std::invalid_argument("the field " + quote(field->name) + " of " +
                                        quote(key->source->name) +
                                        " cannot be removed, because it is part of a key. Add a container "
                                        "with another key, and remove this one");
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
                            .since = is_alternative ? stored_type(member.of)->since : member.since,
                            .until = is_command ? never : member.until,
                            .absent = member.absent});
    versions_.insert(versions_.end(), {result.parts.back().since, result.parts.back().until});
  }
  if (source.what == kind::enumeration)
    sort_enumerators(result);
  if (source.what == kind::converted && source.parts[0].of->what == kind::nothing)
    throw std::invalid_argument("a stored_as saves nothing. Let it return an empty struct");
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

} // namespace troupe::typed
