#include "server/store/execution/command_context.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/retention_gauge.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <bit>
#include <fmt/format.h>

namespace troupe::store {

command_error command_error::wrong_arity(std::string_view name) {
  return {fmt::format("ERR wrong number of arguments for '{}' command", name)};
}

command_error command_error::unknown_subcommand(std::string_view container, std::string_view subcommand) {
  std::string upper_name(container);
  std::transform(upper_name.begin(), upper_name.end(), upper_name.begin(), ascii_upper);
  return {fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", subcommand.substr(0, 128), upper_name)};
}

command_context::command_context(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                                 request_context& request, reply& output)
    : out(output), state_(state), shared_(state.shared), db_(state.databases[db_index]), request_(request),
      meter_(state.meter), db_index_(db_index), args_(args), may_write_(may_write) {}

bool command_context::is_in_script() const { return request_.is_script; }

const acl_user* command_context::restricted_user() const { return request_.restricted_user.get(); }

std::uint64_t& command_context::acl_steps_left() const { return request_.acl_steps_left; }

std::int64_t command_context::integer_arg(std::size_t index) const {
  if (const auto parsed = parse_integer(args_[index]))
    return *parsed;
  throw command_error::not_an_integer();
}

std::size_t command_context::unsigned_arg(std::size_t index) const {
  const auto parsed = parse_integer(args_[index]);
  if (!parsed || *parsed < 0)
    throw command_error{"ERR value is out of range, must be positive"};
  return static_cast<std::size_t>(*parsed);
}

double command_context::double_arg(std::size_t index) const {
  if (const auto parsed = parse_double(args_[index]))
    return *parsed;
  throw command_error::not_a_float();
}

bool command_context::matches(std::string_view pattern, std::string_view text) {
  meter_.poll();
  const auto result = matcher_.matches(pattern, text);
  if (result)
    return *result;
  throw command_error{"ERR this pattern takes too long to match"};
}

std::string command_context::name() const { return display_name(*find_command(args_)); }

std::uint64_t command_context::random(std::uint64_t bound) const {
  if (state_.is_read)
    return state_.read_rng.below(bound);
  auto& rng = request_.rng;
  if (!rng) { // the version distinguishes the writes of a script, each of which starts a new sequence
    const auto stream = state_.rng_stream ^ std::rotl(state_.shared.last_version, 32);
    rng.emplace(state_.rng_seed, may_write_ ? stream : ~state_.rng_stream);
  }
  return rng->below(bound);
}

void container_command(command_context& ctx) {
  if (!ctx.arg_is(1, "HELP"))
    throw command_error::unknown_subcommand(ctx[0], ctx[1]);
  const auto lines = help_lines(find_command(ctx[0])->name);
  ctx.out.array(lines.size());
  for (const auto& line : lines)
    ctx.out.simple(line);
}

exceeded_limit execute(keyspace_state& state, std::size_t db_index, arg_span args, bool may_write,
                       request_context& request, reply& out) {
  expects(db_index < state.databases.size());
  const auto* info = find_command(args);
  if (info && info->version > state.version)
    info = nullptr;
  const bool uses_lua = info && info->has(command_flag::runs_lua); // no exception may pass through Lua
  const auto begin = out.begin_command(uses_lua ? reply::on_overflow::finish : reply::on_overflow::abort);
  auto result = exceeded_limit::none;
  try {
    if (auto message = validate_command(info, args); !info || !message.empty())
      throw command_error{std::move(message)};
    const bool may_run = may_write || !changes_state(*info) || state.blocking.phase == blocking_phase::probe;
    if (!info->handler || !may_run || (uses_lua && !state.running_request))
      throw command_error{"ERR '" + display_name(*info) + "' is not allowed in this context"};
    if (state.retention != nullptr && !state.shared.lazy_free.empty())
      state.retention->free_deleted_data(state.databases[db_index], args);
    if (!state.shared.views.empty() && state.retention != nullptr && changes_state(*info))
      state.retention->before_write(state.databases[db_index], args);
    state.shared.current_args = args;
    state.shared.counts_lookups = info->has(command_flag::readonly) && !uses_lua;
    command_context ctx(state, db_index, args, may_write, request, out);
    info->handler(ctx);
  } catch (const command_error& error) {
    out.truncate(begin);
    out.error(error.message);
    result = error.is_over_limit ? exceeded_limit::request : exceeded_limit::none;
  } catch (const reply::too_large&) {
    result = exceeded_limit::reply_size;
  }
  state.shared.counts_lookups = false;
  return out.end_command(begin) ? result : exceeded_limit::reply_size;
}

} // namespace troupe::store
