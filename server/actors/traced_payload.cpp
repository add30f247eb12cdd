#include "server/actors/traced_payload.hpp"

#include "actors/trace/content.hpp"
#include "server/cluster/log_payload.hpp"

namespace troupe::trace {

namespace {

struct traced_write {
  [[maybe_unused]] std::string session;
  std::uint64_t sequence = 0;
  cluster::database_index database = 0;
  std::optional<cluster::operation> operation;
  TROUPE_FIELDS("traced_write", session, sequence, database, operation);
};

bool is_plain_command(const cluster::operation& op) {
  const auto* const single = std::get_if<cluster::run_command>(&op);
  return single && single->phase == cluster::blocking_phase::non_blocking &&
         single->caller.user == cluster::default_user_id;
}

void print_log_payload(unpacker& in, json_writer& writer) {
  writer.key("id");
  printer<request_id>::print(in, writer);
  writer.key("command");
  printer<command>::print(in, writer);
  writer.key("write");
  printer<traced_write>::print(in, writer);
}

void print_batch(unpacker& in, json_writer& writer) {
  writer.key("writes");
  writer.start_array();
  for (auto remaining = in.count(); remaining > 0; --remaining)
    writer.object([&] { print_log_payload(in, writer); });
  writer.end_array();
}

void pack_write(packer& out, cluster::log_payload payload) {
  encoding::serializer<request_id>::write(out, cluster::trace_id(payload.id));
  encoding::serializer<command>::write(out, cluster::to_argv(payload.operation));
  traced_write write{std::move(payload.id.session), payload.id.sequence, payload.database, std::nullopt};
  if (!is_plain_command(payload.operation))
    write.operation = std::move(payload.operation);
  encoding::serializer<traced_write>::write(out, write);
}

} // namespace

member_printer pack_log_payload(packer& out, const raft::entry_data& bytes) {
  auto writes = cluster::decode_writes(bytes);
  if (writes.empty())
    return nullptr;
  const bool is_batch = writes.size() > 1;
  if (is_batch)
    out.count(writes.size());
  for (auto& write : writes)
    pack_write(out, std::move(write));
  return is_batch ? print_batch : print_log_payload;
}

} // namespace troupe::trace
