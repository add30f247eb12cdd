#include "protocol/state_machine.hpp"

#include "protocol/stable_hasher.hpp"

namespace troupe {

const std::type_info& class_of(const state_machine& machine) {
  // The vtable then has a null pointer. Without volatile, the compiler would drop the test for that.
  const std::type_info* const volatile found = &typeid(machine);
  return found ? *found : typeid(void);
}

std::uint64_t checksum(snapshot_writer& snapshot) {
  stable_hasher hasher;
  std::string chunk;
  for (bool is_complete = false; !is_complete;) {
    chunk.clear();
    is_complete = snapshot.write_chunk(chunk, checksum_chunk_bytes);
    hasher.add(chunk);
  }
  return hasher.value();
}

std::string serialize(snapshottable& state) {
  std::string data;
  const auto snapshot = state.take_snapshot();
  while (!snapshot->write_chunk(data, checksum_chunk_bytes)) {
  }
  return data;
}

} // namespace troupe
