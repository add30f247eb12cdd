#pragma once
// The four things that the codec does with a value. Each walks over it, led by its description.

#include "protocol/typed/bytes.hpp"
#include "protocol/typed/layout.hpp"

namespace troupe::typed {

/// Precondition: `newest_part` finds nothing that the layout lacks.
/// @throws unreadable if the value is nested too deeply, or has a variant without a value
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
/// @throws unreadable, as `encode_value` does
const arranged_part* newest_part(const arranged_type& of, const void* value, std::uint32_t version,
                                 new_fields policy);

/// Gives their absent values to the fields that a version does not store, as saving and loading would.
/// @param first_change  the types that no version from this one on has changed are left alone
void reset_fields(const layouts& all, void* value, std::uint32_t version, std::uint32_t first_change);

/// Returns the number of an enum, extended to 64 bits.
std::uint64_t number_of(const arranged_type& of, const void* value);

/// Returns the enumerator that a value is, or null.
const arranged_part* enumerator_of(const arranged_type& of, const void* value);

} // namespace troupe::typed
