#include "server/store/lua/function_libraries.hpp"

#include "server/store/text/ascii.hpp"

namespace troupe::store {

namespace {

std::size_t memory_cost(const function_library& library) {
  constexpr std::size_t overhead_bytes = 200; // tree entries, and short strings
  constexpr std::size_t flag_bytes = 64;
  auto sum = overhead_bytes + library.code.heap_bytes();
  for (const auto& function : library.functions) // Lua can generate more text than the code contains
    sum += overhead_bytes + 2 * function.name.size() + flag_bytes * function.flags.size() +
           (function.description ? function.description->size() : 0);
  return sum;
}

compact_string function_key(std::string_view name) { return compact_string(to_lower(name)); }

} // namespace

const function_library* function_libraries::find(std::string_view name) const {
  const auto* const found = libraries_.find(compact_string(name));
  return found ? &found->value : nullptr;
}

const compact_string* function_libraries::library_of(std::string_view function) const {
  const auto* const found = functions_.find(function_key(function));
  return found ? &found->value : nullptr;
}

bool function_libraries::put(std::string_view name, function_library library) {
  auto changed = *this;
  changed.erase(name);
  const compact_string key(name);
  for (const auto& function : library.functions) {
    if (changed.library_of(function.name))
      return false;
    changed.functions_.insert(function_key(function.name), key);
  }
  changed.bytes_ += memory_cost(library);
  changed.libraries_.insert(key, std::move(library));
  *this = std::move(changed);
  return true;
}

bool function_libraries::erase(std::string_view name) {
  const auto* const old = find(name);
  if (!old)
    return false;
  bytes_ -= memory_cost(*old);
  for (const auto& function : old->functions)
    functions_.erase(function_key(function.name));
  libraries_.erase(compact_string(name));
  return true;
}

} // namespace troupe::store
