// Finds and resets the parts of a value that only some versions have. Both skip the types without such parts.

#include "protocol/typed/schema.hpp"
#include "protocol/typed/values.hpp"

namespace troupe::typed {

namespace {

template <class Visit>
struct each_object final : part_visitor {
  each_object(const arranged_type& whole, Visit& function) : of(&whole), visit_object(&function) {}
  void visit(std::size_t index, void* first, std::size_t count) override {
    const auto& member = of->parts[index];
    // A key and a converted copy cannot be changed in their place.
    const bool is_fixed =
        of->what == kind::converted || (index == 0 && is_container(of->what) && of->what != kind::list);
    for (std::size_t i = 0; i < count && (member.since > 1 || member.of->last_change > 1); ++i)
      (*visit_object)(member, static_cast<char*>(first) + i * member.of->bytes, is_fixed);
  }
  const arranged_type* of;
  Visit* visit_object;
};

/// Calls `visit(part, object, is_fixed)` for the objects within a value, unless they have never changed.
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
    for_each_object(of, value, [&](const arranged_part& member, char* object, bool is_fixed) {
      if (member.until <= version_)
        return;
      if (of.what == kind::record && member.since > version_ &&
          (policy == new_fields::dropped || is_absent(member, object)))
        return;
      note(member);
      search(*member.of, object, is_fixed ? new_fields::kept : policy);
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
};

} // namespace

const arranged_part* newest_part(const arranged_type& of, const void* value, std::uint32_t version,
                                 new_fields policy) {
  newest_finder finder(version);
  finder.search(of, static_cast<char*>(const_cast<void*>(value)), policy);
  return finder.newest;
}

void reset_fields(const arranged_type& of, void* value, std::uint32_t arranged_part::*when,
                  std::uint32_t first, std::uint32_t last) {
  if (of.last_change < first)
    return;
  for_each_object(
      of, static_cast<char*>(value), [&](const arranged_part& member, char* object, bool is_fixed) {
        if (of.what == kind::record && member.*when >= first && member.*when <= last && member.*when != never)
          decode_value(*member.of, member.absent_layout, member.absent_data, object);
        else if (!is_fixed)
          reset_fields(*member.of, object, when, first, last);
      });
}

} // namespace troupe::typed
