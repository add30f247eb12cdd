#include "server/cluster/log_payload.hpp"

#include "protocol/encoding.hpp"
#include "protocol/raft/entry.hpp"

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
             const auto* const write = std::get_if<replay_command>(&effect);
             return !write || (write->database < database_count && !write->command.empty());
           });
  }
  bool operator()(const watch_keys& op) const { return !op.keys.empty(); }
  /// The other operations report invalid arguments in their reply.
  bool operator()(const auto&) const { return true; }
};

} // namespace

raft::entry_data encode_payload(const log_payload& payload) { return encoding::to_entry_data(payload); }

std::optional<log_payload> decode_payload(const raft::entry_data& bytes) {
  encoding::reader in(bytes.view());
  std::optional<log_payload> payload;
  encoding::serializer<log_payload>::read(in, payload.emplace());
  if (!in.is_at_end() || payload->database >= database_count ||
      !std::visit(operation_validator{}, payload->operation))
    payload.reset();
  return payload;
}

std::optional<log_payload> decode_payload(const raft::entry& entry) {
  const auto* const data = std::get_if<raft::entry_data>(&entry.payload);
  return data ? decode_payload(*data) : std::nullopt;
}

std::optional<payload_header> decode_header(const raft::entry_data& bytes) {
  encoding::reader in(bytes.view());
  payload_header header;
  encoding::serializer<payload_header>::read(in, header);
  return in.failed() ? std::nullopt : std::optional(std::move(header));
}

const operation_origin* origin_of(const operation& op) {
  return std::visit(
      [](const auto& alternative) -> const operation_origin* {
        if constexpr (requires { alternative.origin; })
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
