#include "server/cluster/log_payload.hpp"

#include "protocol/encoding.hpp"
#include "protocol/raft/entry.hpp"
#include "server/cluster/shards/handover.hpp"

#include <algorithm>

namespace troupe::cluster {

namespace {

struct operation_validator {
  bool operator()(const run_command& op) const {
    return !op.command.empty() && op.phase <= blocking_phase::retry && op.report <= command_report::all;
  }
  bool operator()(const run_transaction& op) const {
    return op.report <= command_report::all &&
           std::ranges::all_of(op.watched, [](const auto& key) { return key.database < database_count; }) &&
           std::ranges::all_of(op.commands, [this](const auto& queued) {
             return queued.database < database_count && !queued.command.empty() &&
                    (!queued.evaluated || (*this)(*queued.evaluated));
           });
  }
  bool operator()(const script_effects& op) const {
    return !op.reply.empty() && op.status <= reply_status::transaction_aborted &&
           std::ranges::all_of(op.effects, [](const script_effect& effect) {
             if (const auto* const denial = std::get_if<access_denied>(&effect))
               return denial->reason <= denial_reason::auth && denial->context <= denial_context::lua;
             if (const auto* const called = std::get_if<reported_command>(&effect))
               return called->database < database_count && !called->command.empty();
             if (const auto* const unserved = std::get_if<unserved_slot>(&effect))
               return unserved->slot < slot_count;
             const auto* const write = std::get_if<replay_command>(&effect);
             return !write || (write->database < database_count && !write->command.empty());
           });
  }
  bool operator()(const watch_keys& op) const { return !op.keys.empty(); }
  bool operator()(const read_slot& op) const { return op.slot < slot_count; }
  bool operator()(const change_shard& op) const { return cluster::is_valid(op.change); }
  /// The other operations report invalid arguments in their reply.
  bool operator()(const auto&) const { return true; }
};

bool is_valid_write(const log_payload& write) {
  return write.database < database_count && std::visit(operation_validator{}, write.operation);
}

/// The other operations have effects that belong to a whole entry, such as a checksum at its index.
bool may_be_in_batch(const operation& op) {
  return std::holds_alternative<run_command>(op) || std::holds_alternative<run_transaction>(op) ||
         std::holds_alternative<script_effects>(op) || std::holds_alternative<relay_publication>(op) ||
         std::holds_alternative<settle_pops>(op);
}

/// The first byte of an entry's data.
enum class entry_kind : std::uint8_t { single_write = 1, batch = 2 };

template <class Out>
void write_entry(Out& out, std::span<const log_payload> writes) {
  const auto& first = writes.front();
  if (writes.size() == 1) {
    out.raw(entry_kind::single_write);
    return encoding::serializer<log_payload>::write(out, first);
  }
  out.raw(entry_kind::batch);
  out.text(first.id.session);
  out.raw(first.id.sequence);
  out.count(writes.size());
  for (const auto& write : writes) {
    out.raw(write.id.client);
    out.raw(write.id.ticket);
    out.raw(write.tolerated);
    out.raw(write.database);
    encoding::serializer<operation>::write(out, write.operation);
  }
}

payload_header read_batch_header(encoding::reader& in) {
  payload_header header;
  header.id.session = in.text();
  header.id.sequence = in.raw<std::uint64_t>();
  header.writes = in.count();
  // Sequence number 0 would bypass the deduplication, also after an overflow.
  if (header.writes < 2 || header.writes > max_batch_writes || header.id.sequence == 0 ||
      header.id.sequence > UINT64_MAX - header.writes)
    in.fail();
  return header;
}

void read_batch(encoding::reader& in, std::vector<log_payload>& writes) {
  const auto header = read_batch_header(in);
  writes.resize(in.failed() ? 0 : header.writes);
  auto sequence = header.id.sequence;
  for (auto& write : writes) {
    write.id.session = header.id.session;
    write.id.sequence = sequence++;
    write.id.client = in.raw<std::uint64_t>();
    write.id.ticket = in.raw<std::uint64_t>();
    write.tolerated = in.raw<disk_level>();
    write.database = in.raw<database_index>();
    encoding::serializer<operation>::read(in, write.operation);
    if (!may_be_in_batch(write.operation))
      in.fail();
  }
}

} // namespace

raft::entry_data encode_payload(const log_payload& payload) { return encode_writes({&payload, 1}); }

raft::entry_data encode_writes(std::span<const log_payload> writes) {
  encoding::size_counter size;
  write_entry(size, writes);
  return raft::entry_data::build(size.bytes, [&](char* bytes) {
    encoding::buffer_writer out(bytes);
    write_entry(out, writes);
  });
}

std::vector<log_payload> decode_writes(const raft::entry_data& bytes) {
  encoding::reader in(bytes.view());
  std::vector<log_payload> writes;
  if (const auto kind = in.raw<entry_kind>(); kind == entry_kind::single_write)
    encoding::serializer<log_payload>::read(in, writes.emplace_back());
  else if (kind == entry_kind::batch)
    read_batch(in, writes);
  if (!in.is_at_end() || !std::ranges::all_of(writes, is_valid_write))
    writes.clear();
  return writes;
}

std::vector<log_payload> decode_writes(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_writes(*data) : std::vector<log_payload>();
}

std::optional<log_payload> decode_payload(const raft::entry_data& bytes) {
  auto writes = decode_writes(bytes);
  return writes.size() == 1 ? std::optional(std::move(writes.front())) : std::nullopt;
}

std::optional<log_payload> decode_payload(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_payload(*data) : std::nullopt;
}

std::optional<payload_header> decode_header(const raft::entry_data& bytes) {
  encoding::reader in(bytes.view());
  payload_header header;
  if (const auto kind = in.raw<entry_kind>(); kind == entry_kind::single_write) {
    encoding::serializer<write_id>::read(in, header.id);
    header.needs_trial = in.boolean();
  } else if (kind == entry_kind::batch) {
    header = read_batch_header(in);
  } else {
    in.fail();
  }
  return in.failed() ? std::nullopt : std::optional(std::move(header));
}

const operation_origin* origin_of(const operation& op) {
  return std::visit(
      []<class Operation>(const Operation& alternative) -> const operation_origin* {
        if constexpr (!internal_operation<Operation> && requires { alternative.origin; })
          return &alternative.origin;
        else
          return nullptr;
      },
      op);
}

std::size_t size_of(const operation& op) { return encoding::encoded_size(op); }
std::size_t size_of(const script_effect& effect) { return encoding::encoded_size(effect); }

request_id trace_id(const write_id& id) {
  if (id.sequence == 0) // no client has asked for it
    return {id.session + '/', "internal"};
  return {id.session + '/' + std::to_string(id.client), std::to_string(id.ticket)};
}

command to_argv(const operation& op) {
  if (const auto* const single = std::get_if<run_command>(&op))
    return single->command;
  if (const auto* const watch = std::get_if<watch_keys>(&op)) {
    std::vector<std::string_view> args{"WATCH"};
    args.insert(args.end(), watch->keys.args().begin(), watch->keys.args().end());
    return command(args);
  }
  if (std::holds_alternative<run_transaction>(op))
    return {"EXEC"};
  return {std::visit([](const auto& other) { return other.type_name; }, op)};
}

} // namespace troupe::cluster
