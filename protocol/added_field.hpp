#pragma once
// Adds a field to a struct whose encoding is frozen; see docs/internals/formats.md.
//
// Added fields follow all others, in the order of their tags. One that has its default value is omitted, and
// any other is encoded as its tag (1 byte) and its value as a string.

#include "protocol/encoding.hpp"

namespace troupe::encoding {

/// A field that was added to a frozen encoding. Only for a struct that ends its payload, frame or file: other
/// data would be mistaken for a tag.
/// @tparam Tag  counts up from 1 within the struct, and is never reused
template <std::uint8_t Tag, class T>
struct added {
  static_assert(Tag > 0);
  T value{};
  bool operator==(const added&) const = default;
};

template <std::uint8_t Tag, class T>
struct serializer<added<Tag, T>> {
  template <class Out>
  static void write(Out& out, const added<Tag, T>& member) {
    if constexpr (requires { out.custom(member); }) {
      out.custom(member);
    } else if (member.value != T{}) {
      std::string bytes;
      encoding::write(bytes, member.value);
      out.raw(Tag);
      out.text(bytes);
    }
  }
  static void read(reader& in, added<Tag, T>& member) {
    member = {};
    if (auto ahead = in; ahead.raw<std::uint8_t>() != Tag)
      return;
    in.raw<std::uint8_t>();
    reader value(in.text());
    serializer<T>::read(value, member.value);
    if (!value.is_at_end())
      in.fail();
  }
};

/// Consumes the rest of the input, and returns whether it consisted only of fields that a later version has
/// added. Not for replicated data, where ignoring a field would make the nodes diverge.
inline bool skip_added_fields(reader& in) {
  for (std::uint8_t previous = 0; !in.failed() && !in.is_at_end(); in.text())
    if (const auto tag = in.raw<std::uint8_t>(); tag > previous)
      previous = tag;
    else
      in.fail();
  return in.is_at_end();
}

} // namespace troupe::encoding
