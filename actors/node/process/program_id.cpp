#include "actors/node/process/program_id.hpp"

#include "protocol/stable_hasher.hpp"

#include <dlfcn.h>
#include <link.h>
#include <sys/auxv.h>

#include <fstream>
#include <typeinfo>

namespace troupe::actors {

namespace {

/// The link leads to the running code, also if the file has been replaced. But it leads to the loader if
/// the program was started through that.
std::optional<std::uint64_t> hash_executable() {
  if (::getauxval(AT_BASE) == 0)
    return std::nullopt;
  std::ifstream file("/proc/self/exe", std::ios::binary);
  stable_hasher hasher;
  std::string part(256 << 10, '\0');
  while (file.read(part.data(), std::ssize(part)) || file.gcount() > 0)
    hasher.add_chunk({part.data(), static_cast<std::size_t>(file.gcount())});
  return file.eof() ? std::optional(hasher.value()) : std::nullopt;
}

bool is_in_shared_library(const void* address) {
  Dl_info symbol{};
  void* object = nullptr;
  return ::dladdr1(address, &symbol, &object, RTLD_DL_LINKMAP) != 0 &&
         *static_cast<const link_map*>(object)->l_name != '\0';
}

} // namespace

std::optional<std::uint64_t> program_id(std::string_view name, std::uint32_t version,
                                        const state_machine& state) {
  if (!name.empty())
    return stable_hash(name, version);
  static const auto executable = hash_executable();
  const auto& type = class_of(state);
  if (!executable || type == typeid(void) || is_in_shared_library(&type))
    return std::nullopt;
  return stable_hash(type.name(), *executable + version);
}

} // namespace troupe::actors
