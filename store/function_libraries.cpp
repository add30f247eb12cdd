#include "store/function_libraries.hpp"

namespace troupe::kv {

namespace {

std::size_t cost(const function_library& l) {
  constexpr std::size_t others = 200; // names, descriptions and tree entries
  return others * (1 + l.functions.size()) + l.code.outside_bytes();
}

} // namespace

const function_library* function_libraries::find(std::string_view name) const {
  const auto* const found = libraries_.find(text(name));
  return found ? &found->value : nullptr;
}

const text* function_libraries::library_of(std::string_view function) const {
  const auto* const found = functions_.find(text(function));
  return found ? &found->value : nullptr;
}

void function_libraries::add(std::string_view name, function_library l) {
  const text key(name);
  bytes_ += cost(l);
  for (const auto& f : l.functions)
    functions_.insert(text(f.name), key);
  libraries_.insert(key, std::move(l));
}

bool function_libraries::erase(std::string_view name) {
  const auto* const old = find(name);
  if (!old)
    return false;
  bytes_ -= cost(*old);
  for (const auto& f : old->functions)
    functions_.erase(text(f.name));
  libraries_.erase(text(name));
  return true;
}

} // namespace troupe::kv
