#include "actors/trace/traced_request.hpp"

#include "actors/trace/content.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/request_entry.hpp"

namespace troupe::trace {

member_printer pack_request(packer& out, const raft::entry_data& data) {
  if (const auto request = decode_node_request(data)) {
    encoding::serializer<node_request>::write(out, *request);
    return printer<node_request>::print_members;
  }
  if (const auto opening = decode_open_session(data)) {
    encoding::serializer<open_session>::write(out, *opening);
    return printer<open_session>::print_members;
  }
  if (const auto join = decode_admit_member(data)) {
    encoding::serializer<admit_member>::write(out, *join);
    return printer<admit_member>::print_members;
  }
  if (const auto upgrade = decode_upgrade_entry(data))
    return std::visit(
        [&out]<class Entry>(const Entry& content) -> member_printer {
          encoding::serializer<Entry>::write(out, content);
          return printer<Entry>::print_members;
        },
        *upgrade);
  return nullptr;
}

} // namespace troupe::trace
