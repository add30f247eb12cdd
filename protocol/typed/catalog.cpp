#include "protocol/typed/catalog.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <stdexcept>

namespace troupe::typed {

struct type_builder::catalog : std::map<describer, std::unique_ptr<type>> {};

namespace {

[[noreturn]] void refuse_change(const type& changed, const std::string& problem) {
  throw std::invalid_argument("the changes of " + quote(changed.name) + " " + problem);
}

struct kept_object {
  const void* object;
  const kept_object* earlier;
};
constinit std::atomic<const kept_object*> last_kept = nullptr;

/// Keeps what is never freed reachable, also if no program comes to use it, so that it counts as no leak.
void keep(const void* object) {
  auto* const kept = new kept_object{object, nullptr};
  kept->earlier = last_kept.exchange(kept);
} // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the list has it

} // namespace

const type& build_type(describer root) {
  type_builder::catalog all;
  const auto& result = type_builder::find_or_build(all, root);
  for (auto& [key, description] : all)
    std::ignore = description.release();
  keep(&result);
  return result;
}

const type& type_builder::find_or_build(catalog& all, describer wanted) {
  auto& known = all[wanted];
  if (!known) {
    known = std::make_unique<type>();
    type_builder builder(all, *known);
    wanted(builder);
  }
  return *known;
}

void type_builder::add_part(describer of, std::uint64_t position, std::string_view name, member_id id) {
  const auto* const part_type = of ? &find_or_build(*all_, of) : nullptr;
  result_->parts.push_back({.name = name, .of = part_type, .position = position});
  ids_.push_back(id);
}

part& type_builder::changed_part(const change& declared) {
  const auto found = std::ranges::find(ids_, declared.member);
  if (found == ids_.end())
    refuse_change(*result_, "name a member that is not among its stored ones");
  return result_->parts[static_cast<std::size_t>(found - ids_.begin())];
}

void type_builder::apply(const std::vector<change>& changes) {
  for (const auto& declared : changes)
    if (declared.absent)
      keep(declared.absent);
  for (const auto& declared : changes) {
    const auto is_same = [&](const change& other) {
      return other.what == declared.what && other.member == declared.member;
    };
    if (std::ranges::count_if(changes, is_same) > 1)
      refuse_change(*result_, "declare one change twice");
    if (declared.what != change::kind::renamed && (declared.version < 2 || declared.version == never))
      refuse_change(*result_, "name the version " + std::to_string(declared.version) +
                                  ", but the first that can change something is 2");
    const bool is_whole = declared.member == member_id{};
    if (declared.what == change::kind::renamed) {
      (is_whole ? result_->name : changed_part(declared).name) = declared.stored_name;
    } else if (is_whole) {
      result_->since = declared.version;
    } else {
      auto& changed = changed_part(declared);
      const bool is_added = declared.what == change::kind::added;
      (is_added ? changed.since : changed.until) = declared.version;
      if (is_added || !changed.absent)
        changed.absent = declared.absent;
      if (changed.until <= changed.since)
        refuse_change(*result_, "remove " + quote(changed.name) + " before it has existed");
    }
  }
}

} // namespace troupe::typed
