#include "server/store/scripts/script_effects.hpp"

#include "protocol/overloaded.hpp"
#include "server/cluster/log_payload.hpp"
#include "server/store/execution/authorization.hpp"
#include "server/store/execution/savepoint.hpp"
#include "server/store/keyspace_state.hpp"

#include <algorithm>
#include <bit>

namespace troupe::store {

namespace {

/// Limits what the reported commands of one request add to its log entry.
constexpr std::size_t max_reported_bytes = 1 << 20;
/// An upper bound on the encoding overhead of a reported command, and of each argument.
constexpr std::size_t report_overhead_bytes = 8;

cluster::script_effects with_reply(std::vector<cluster::script_effect> effects, reply& out) {
  const auto status = out.is_error_at(0) ? cluster::reply_status::failed : cluster::reply_status::succeeded;
  return {std::move(effects), out.take(), status};
}

void emit_report(keyspace_state& state, const cluster::script_effect& effect, std::size_t position) {
  if (const auto* const called = std::get_if<cluster::reported_command>(&effect))
    state.shared.events.report({called->database, called->command, true, position});
  else if (std::holds_alternative<cluster::report_truncated>(effect))
    state.shared.events.report_omitted_commands();
}

/// Restarts the random numbers, so that a write draws the same ones with and without the script's reads.
exceeded_limit execute_effect(keyspace_state& state, std::size_t database, arg_span args,
                              request_context& context, reply& out) {
  context.rng.reset();
  return execute(state, database, args, true, context, out);
}

void apply_effect(keyspace_state& state, const cluster::script_effect& effect) {
  const overloaded apply{
      [&](const cluster::replay_command& write) {
        request_context context;
        reply ignored;
        ignored.discard();
        execute_effect(state, write.database, write.command.args(), context, ignored);
      },
      [&](const cluster::cache_script& script) {
        state.scripts.add(script.sha1, script.body, script.is_pinned);
      },
      [&](const cluster::touch_script& script) { state.scripts.touch(script.sha1); },
      [&](const cluster::register_library& library) {
        state.libraries.put(library.name, {compact_string(library.source), library.sha1, library.functions});
      },
      [&](const cluster::access_denied& denial) { record_denial(state, denial); },
      [](const cluster::reported_command&) {},
      [](const cluster::report_truncated&) {},
      [](const cluster::unserved_slot&) {},
  };
  std::visit(apply, effect);
}

} // namespace

script_request::script_request(keyspace_state& state, cluster::command_report report,
                               std::size_t reserved_bytes)
    : state_(state), bytes_left_(state.limits.script_effect_bytes -
                                 std::min<std::size_t>(reserved_bytes, state.limits.script_effect_bytes)),
      report_(report) {
  context_.is_script = true;
  state_.running_request = this;
  host().begin_request();
}

script_request::~script_request() {
  host().end_request();
  state_.running_request = nullptr;
}

cluster::script_effects script_request::evaluate(std::size_t database, arg_span args) {
  savepoint before(state_);
  const auto bytes_before = bytes_left_;
  reply out;
  out.set_limit(bytes_left_);
  const auto exceeded = execute(state_, database, args, true, context_, out);
  auto effects = std::exchange(effects_, {});
  is_report_truncated_ = false;
  if (misdirected_)
    return misdirected_script(*misdirected_);
  if (exceeded == exceeded_limit::none && out.bytes().size() <= bytes_left_) {
    before.release();
    bytes_left_ -= out.bytes().size();
    return with_reply(std::move(effects), out);
  }
  bytes_left_ = bytes_before;
  return exceeded == exceeded_limit::request ? with_reply({}, out)
                                             : script_error(limit_error(state_.limits, script_effects_limit));
}

exceeded_limit script_request::execute_write(std::size_t database, arg_span args, reply& out) {
  cluster::script_effect effect =
      cluster::replay_command{static_cast<cluster::database_index>(database), command(args)};
  const auto bytes = cluster::size_of(effect);
  reserve(bytes);
  const auto begin = out.bytes().size();
  const auto exceeded = execute_effect(state_, database, args, context_, out);
  if (out.is_error_at(begin)) // a command that fails changes nothing
    bytes_left_ += bytes;
  else
    effects_.push_back(std::move(effect));
  return exceeded;
}

void script_request::add(cluster::script_effect effect) {
  reserve(cluster::size_of(effect));
  apply_effect(state_, effect);
  effects_.push_back(std::move(effect));
}

void script_request::report(const cluster::access_denied& denial) {
  if (denials_reported_++ < max_reported_denials)
    add(denial);
}

void script_request::report(std::size_t database, arg_span args, bool is_read) {
  using enum cluster::command_report;
  if (report_ == none || (report_ == reads && !is_read) || is_report_truncated_)
    return;
  reported_bytes_ += report_overhead_bytes;
  for (const auto arg : args)
    reported_bytes_ += report_overhead_bytes + arg.size();
  is_report_truncated_ = reported_bytes_ > max_reported_bytes;
  if (is_report_truncated_)
    effects_.emplace_back(cluster::report_truncated{});
  else
    effects_.emplace_back(
        cluster::reported_command{static_cast<cluster::database_index>(database), command(args)});
}

void script_request::emit_reports() {
  for (const auto& effect : std::exchange(effects_, {}))
    emit_report(state_, effect, 0);
}

std::uint64_t script_request::next_random_seed() {
  return state_.rng_seed ^ std::rotl(static_cast<std::uint64_t>(state_.shared.now.ms), 20) ^
         std::rotl(++seeds_used_, 48);
}

void script_request::reserve(std::size_t bytes) {
  if (bytes > bytes_left_)
    throw_limit_error(state_.limits, script_effects_limit);
  bytes_left_ -= bytes;
}

void apply_effects(keyspace_state& state, const cluster::script_effects& script, reply& out,
                   std::size_t position) {
  for (const auto& effect : script.effects) {
    apply_effect(state, effect);
    if (!out.is_discarded())
      emit_report(state, effect, position);
  }
  append_script_reply(script, out);
}

void append_script_reply(const cluster::script_effects& script, reply& out) {
  if (const auto misdirected = misdirection_of(script))
    return reply_misdirected(out, *misdirected);
  const auto begin = out.begin_command();
  if (script.status == cluster::reply_status::failed)
    out.append_error(script.reply);
  else
    out.append_raw(script.reply);
  if (script.status == cluster::reply_status::transaction_aborted)
    out.set_outcome(cluster::outcomes::transaction_aborted{});
  out.end_command(begin);
}

cluster::script_effects script_error(std::string_view error) {
  reply out;
  out.error(error);
  return with_reply({}, out);
}

} // namespace troupe::store
