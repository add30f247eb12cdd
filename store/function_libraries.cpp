#include "store/function_libraries.hpp"

namespace troupe::store {

namespace {

std::size_t memory_cost(const function_library& library) {
  constexpr std::size_t overhead_bytes = 200; // names, descriptions and tree entries
  return overhead_bytes * (1 + library.functions.size()) + library.code.heap_bytes();
}

} // namespace

const function_library* function_libraries::find(std::string_view name) const {
  const auto* const found = libraries_.find(compact_string(name));
  return found ? &found->value : nullptr;
}

const compact_string* function_libraries::library_of(std::string_view function) const {
  const auto* const found = functions_.find(compact_string(function));
  return found ? &found->value : nullptr;
}

void function_libraries::add(std::string_view name, function_library library) {
  const compact_string key(name);
  bytes_ += memory_cost(library);
  for (const auto& function : library.functions)
    functions_.insert(compact_string(function.name), key);
  libraries_.insert(key, std::move(library));
}

bool function_libraries::erase(std::string_view name) {
  const auto* const old = find(name);
  if (!old)
    return false;
  bytes_ -= memory_cost(*old);
  for (const auto& function : old->functions)
    functions_.erase(compact_string(function.name));
  libraries_.erase(compact_string(name));
  return true;
}

} // namespace troupe::store
