#pragma once
// The four things that the codec does with a value. Each walks over it, led by its description.

#include "protocol/typed/bytes.hpp"
#include "protocol/typed/layout.hpp"

namespace troupe::typed {

/// Precondition: `newest_part` finds nothing that the layout lacks.
void encode_value(const arranged_type& of, std::size_t layout, const void* value, byte_writer& out);

/// Replaces the value. The fields that the layout omits get their absent values.
/// @throws unreadable, and leaves some valid value
void decode_value(const arranged_type& of, std::size_t layout, std::string_view data, void* value);

/// What becomes of a field that a version does not have yet.
enum class new_fields {
  dropped, ///< in a state or a reply, where it has not begun. In a key, it is kept all the same
  kept     ///< in a command. Unless it has its absent value, it needs its version
};

/// Returns the newest enumerator, alternative or kept field in a value, if that is newer than `version`.
const arranged_part* newest_part(const arranged_type& of, const void* value, std::uint32_t version,
                                 new_fields policy);

/// Gives their absent values to the fields for which `when` lies within `first` and `last`.
/// @param when  `since` or `until`
void reset_fields(const arranged_type& of, void* value, std::uint32_t arranged_part::*when,
                  std::uint32_t first, std::uint32_t last);

/// Returns the enumerator that a value is, or null.
const arranged_part* enumerator_of(const arranged_type& of, const void* value);

} // namespace troupe::typed
