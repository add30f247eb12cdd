#include "server/cluster/session.hpp"

#include "protocol/stable_hasher.hpp"

namespace troupe::cluster {

std::uint64_t initial_request_id(std::string_view session) {
  stable_hasher hash;
  hash.add(session);
  return 1 + hash.value() % (std::uint64_t{1} << 52);
}

} // namespace troupe::cluster
