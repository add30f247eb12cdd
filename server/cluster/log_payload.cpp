// A payload is `payload_marker`, followed by a `log_payload` in the encoding of protocol/encoding.hpp.

#include "server/cluster/log_payload.hpp"

#include "protocol/encoding.hpp"
#include "protocol/raft/entry.hpp"

#include <algorithm>

namespace troupe::cluster {

namespace {

/// Never occurs in UTF-8, so no command of a course replica is mistaken for a payload.
constexpr std::uint8_t payload_marker = 0xFF;

/// An encoder that only counts bytes.
struct size_counter {
  std::size_t bytes = 0;

  template <class T>
  void raw(const T&) {
    bytes += sizeof(T);
  }
  void count(std::size_t) { bytes += sizeof(std::uint32_t); }
  void text(std::string_view value) { bytes += sizeof(std::uint32_t) + value.size(); }
};

template <class T>
std::size_t encoded_size(const T& value) {
  size_counter counter;
  encoding::serializer<T>::write(counter, value);
  return counter.bytes;
}

/// Returns a reader positioned after the marker. It has failed if there is none.
encoding::reader open_payload(const command& bytes) {
  encoding::reader in(bytes.size() == 1 ? bytes[0] : std::string_view());
  if (in.raw<std::uint8_t>() != payload_marker)
    in.fail();
  return in;
}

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

command encode_payload(const log_payload& payload) {
  std::string bytes;
  bytes.reserve(sizeof payload_marker + encoded_size(payload));
  encoding::write(bytes, payload_marker);
  encoding::write(bytes, payload);
  return {bytes};
}

std::optional<log_payload> decode_payload(const command& bytes) {
  auto in = open_payload(bytes);
  std::optional<log_payload> payload;
  if (in.failed())
    return payload;
  encoding::serializer<log_payload>::read(in, payload.emplace());
  if (!in.is_at_end() || payload->database >= database_count ||
      !std::visit(operation_validator{}, payload->operation))
    payload.reset();
  return payload;
}

std::optional<log_payload> decode_payload(const raft::entry& entry) {
  const auto* const request = std::get_if<client_request>(&entry.payload);
  return request ? decode_payload(request->command) : std::nullopt;
}

std::optional<payload_header> decode_header(const command& bytes) {
  auto in = open_payload(bytes);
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

std::size_t size_of(const operation& op) { return encoded_size(op); }
std::size_t size_of(const script_effect& effect) { return encoded_size(effect); }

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
