// Finds and resets the parts of a value that only some versions have. Both skip the types without such parts.

#include "protocol/typed/schema.hpp"
#include "protocol/typed/values.hpp"

#include <optional>

namespace troupe::typed {

namespace {

template <class Visit>
struct each_object final : part_visitor {
  each_object(const arranged_type& whole, Visit& function) : of(&whole), visit_object(&function) {}
  void visit(std::size_t index, void* first, std::size_t count) override {
    const auto& member = of->parts[index];
    const bool is_key = index == 0 && has_keys(of->what);
    for (std::size_t i = 0; i < count && (member.since > 1 || member.of->last_change > 1); ++i)
      (*visit_object)(member, static_cast<char*>(first) + i * member.of->bytes, is_key);
  }
  const arranged_type* of;
  Visit* visit_object;
};

/// Calls `visit(part, object, is_key)` for the objects within a value, unless they have never changed.
template <class Visit>
void for_each_object(const arranged_type& of, char* value, Visit visit) {
  each_object visitor(of, visit);
  if (of.source->for_each)
    of.source->for_each(value, visitor);
  else if (of.what == kind::array)
    visitor.visit(0, value, of.source->number);
  else if (of.what != kind::enumeration)
    for (const auto& field : of.parts)
      visit(field, value + field.position, false);
}

class newest_finder {
 public:
  explicit newest_finder(std::uint32_t version) : version_(version) {}

  void search(const arranged_type& of, char* value, new_fields policy) {
    if (of.last_change <= version_)
      return;
    if (const auto* const named = of.what == kind::enumeration ? enumerator_of(of, value) : nullptr)
      note(*named);
    std::optional<nesting> level;
    if (is_container(of.what) || is_choice(of.what))
      level.emplace(depth_);
    for_each_object(of, value, [&](const arranged_part& member, char* object, bool is_key) {
      if (member.until <= version_)
        return;
      if (of.what == kind::record && member.since > version_ &&
          (policy == new_fields::dropped || is_absent(member, object)))
        return;
      note(member);
      search(*member.of, object, is_key ? new_fields::kept : policy);
    });
  }

  const arranged_part* newest = nullptr;

 private:
  void note(const arranged_part& member) {
    if (member.since > version_ && (!newest || member.since > newest->since))
      newest = &member;
  }

  static bool is_absent(const arranged_part& field, const char* object) {
    if (newest_part(*field.of, object, field.absent_version, new_fields::kept))
      return false;
    byte_writer out;
    encode_value(*field.of, field.absent_layout, object, out);
    return std::move(out).finish() == field.absent_data;
  }

  std::uint32_t version_;
  std::size_t depth_ = 0;
};

struct field_resetter {
  /// A key cannot be changed in its place. Its new fields are kept instead, and none can be removed.
  void reset(const arranged_type& of, char* value) const {
    if (of.last_change < first_change)
      return;
    if (of.what == kind::converted)
      return reload(of, value);
    for_each_object(of, value, [&](const arranged_part& member, char* object, bool is_key) {
      if (of.what == kind::record && (version < member.since || version >= member.until))
        decode_value(*member.of, member.absent_layout, member.absent_data, object);
      else if (!is_key)
        reset(*member.of, object);
    });
  }

  /// The fields of a converted type exist only in the copy that its `save` makes.
  void reload(const arranged_type& of, char* value) const try {
    if (newest_part(of, value, version, new_fields::dropped))
      return;
    byte_writer out;
    encode_value(of, layout, value, out);
    decode_value(of, layout, std::move(out).finish(), value);
  } catch (const unreadable&) { // NOLINT(bugprone-empty-catch): no node can have loaded such a value either
  }

  std::uint32_t version, first_change;
  std::size_t layout;
};

} // namespace

const arranged_part* newest_part(const arranged_type& of, const void* value, std::uint32_t version,
                                 new_fields policy) {
  newest_finder finder(version);
  finder.search(of, static_cast<char*>(const_cast<void*>(value)), policy);
  return finder.newest;
}

void reset_fields(const layouts& all, void* value, std::uint32_t version, std::uint32_t first_change) {
  field_resetter{version, first_change, all.index_for(version)}.reset(all.root(), static_cast<char*>(value));
}

} // namespace troupe::typed
