#pragma once
// Shorthands for the replies of local commands, many of which are maps or lists of names.

#include "server/store/reply.hpp"

#include <concepts>

namespace troupe::resp {

inline void add_field(store::reply& out, std::string_view name, std::string_view value) {
  out.bulk(name);
  out.bulk(value);
}

void add_field(store::reply& out, std::string_view name, std::integral auto value) {
  out.bulk(name);
  out.integer(static_cast<std::int64_t>(value));
}

template <class Strings>
void add_array(store::reply& out, const Strings& items) {
  out.array(items.size());
  for (const auto& item : items)
    out.bulk(item);
}

} // namespace troupe::resp
