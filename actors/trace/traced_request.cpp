#include "actors/trace/traced_request.hpp"

#include "actors/trace/content.hpp"
#include "protocol/request_entry.hpp"

namespace troupe::trace {

member_printer pack_request(packer& out, const raft::entry_data& data) {
  const auto request = decode_request(data);
  if (!request)
    return nullptr;
  encoding::serializer<client_request>::write(out, *request);
  return printer<client_request>::print_members;
}

} // namespace troupe::trace
