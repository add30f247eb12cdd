#include "server/store/write_class.hpp"

#include "server/store/commands/strings.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/operations.hpp"

#include <algorithm>

namespace troupe::store {

namespace {

using cluster::disk_level;

bool only_deletes(const command_info& info) {
  constexpr std::string_view others[] = {"XACK", "FUNCTION DELETE", "FUNCTION FLUSH", "SCRIPT FLUSH"};
  const auto deletes = [](const key_spec& spec) { return intersects(spec.flags, key_flag::delete_); };
  return !info.has(command_flag::denyoom | command_flag::may_grow) &&
         (std::ranges::any_of(info.keys, deletes) || std::ranges::count(others, info.name) > 0);
}

disk_level tolerated_level(const command_info& info) {
  if (info.has(command_flag::denyoom))
    return disk_level::ok;
  if (info.has(command_flag::admin) || info.name == "FLUSHALL" || info.name == "FLUSHDB")
    return disk_level::full;
  return info.has(command_flag::calls_script) || only_deletes(info) ? disk_level::low : disk_level::ok;
}

/// A script is a deletion if it has deleted and written nothing else. An error counts as one too, because the
/// log needs it in place of its write.
disk_level tolerated_level(const cluster::script_effects& script) {
  bool has_deleted = false;
  for (const auto& effect : script.effects) {
    const auto* const cached = std::get_if<cluster::cache_script>(&effect);
    if ((cached && cached->is_pinned) || std::holds_alternative<cluster::register_library>(effect))
      return disk_level::ok;
    if (const auto* const write = std::get_if<cluster::replay_command>(&effect)) {
      const auto* const info = find_command(write->command.args());
      if (!info || tolerated_level(*info) == disk_level::ok)
        return disk_level::ok;
      has_deleted = true;
    }
  }
  return has_deleted || script.status != cluster::reply_status::succeeded ? disk_level::low : disk_level::ok;
}

/// What a cheap command can add beyond its arguments: the padding of SETRANGE or SETBIT, a dense HyperLogLog,
/// the digits of INCRBYFLOAT, the next size class after APPEND, or the table that replaces a packed
/// collection.
constexpr std::uint64_t max_command_growth = max_cheap_offset + (32 << 10);
/// What a cheap XREADGROUP can add to each stream: 1,000 pending entries.
constexpr std::uint64_t max_pending_growth = 160 << 10;

/// An argument can become a key or an element, and its allocation is rounded up.
std::uint64_t growth_from_arguments(std::size_t count, std::size_t bytes) {
  constexpr std::uint64_t element_bytes = 128;
  return count * element_bytes + bytes + bytes / 2;
}

std::uint64_t max_growth_of_command(const command& request) {
  const auto* const info = find_command(request.args());
  if (!info || !info->has(command_flag::write) || tolerated_level(*info) != disk_level::ok)
    return 0;
  const bool stores_only_arguments = info->group == "string" && info->name != "SETRANGE" &&
                                     info->name != "APPEND" && info->name != "INCRBYFLOAT";
  const bool reads_group = info->name == "XREADGROUP" && validate_command(info, request.args()).empty();
  const auto streams = reads_group ? std::min(info->cost.counter(request.args()), max_stored_elements) : 0;
  return growth_from_arguments(request.size(), request.total_bytes()) +
         (stores_only_arguments ? 0 : max_command_growth) + streams * max_pending_growth;
}

/// Adds up the commands of a request.
class write_classifier {
 public:
  void add(arg_span args) {
    ++commands_;
    arguments_ += args.size();
    const auto* const info = find_command(args);
    if (!info || !validate_command(info, args).empty()) // it only replies with an error
      return;
    runs_lua_ |= info->has(command_flag::runs_lua);
    const auto elements = info->cost.counter ? info->cost.counter(args) : info->cost.elements;
    stored_elements_ += std::min(elements, not_cheap);
    if (changes_state(*info))
      add_write(tolerated_level(*info));
  }
  void add_write(disk_level level) { tolerated_ = std::min(tolerated_.value_or(level), level); }

  /// A transaction without writes only runs on its client's node, under the limits of a read.
  cluster::write_class result() const {
    const bool is_cheap = commands_ <= max_cheap_commands && arguments_ <= max_cheap_arguments &&
                          stored_elements_ <= max_stored_elements;
    return {runs_lua_ || (tolerated_ && !is_cheap), tolerated_.value_or(disk_level::ok),
            is_cheap && !runs_lua_ ? batch_weight() : cluster::max_batch_writes};
  }

 private:
  /// A node applies an entry without a pause, so a whole batch must stay within the limits of one cheap
  /// transaction.
  std::size_t batch_weight() const {
    const auto share = [](std::size_t used, std::size_t limit) {
      return (used * cluster::max_batch_writes + limit - 1) / limit;
    };
    return std::max({std::size_t{1}, share(commands_, max_cheap_commands),
                     share(arguments_, max_cheap_arguments), share(stored_elements_, max_stored_elements)});
  }

  std::size_t commands_ = 0;
  std::size_t arguments_ = 0;
  std::size_t stored_elements_ = 0;
  bool runs_lua_ = false;
  std::optional<disk_level> tolerated_; ///< empty until a command writes
};

cluster::write_class classify_without_commands(const cluster::operation& op) {
  if (std::holds_alternative<cluster::relay_publication>(op))
    return {false, disk_level::ok, 1}; // as PUBLISH
  if (const auto* const settled = std::get_if<cluster::settle_pops>(&op);
      settled && settled->returned.empty())
    return {false, disk_level::full, 1};
  if (const auto* const script = std::get_if<cluster::script_effects>(&op))
    return {false, tolerated_level(*script)};
  // A move must be able to end on a full disk, and also to start: it makes room.
  const auto* const shard = std::get_if<cluster::change_shard>(&op);
  if (shard && std::holds_alternative<cluster::import_chunk>(shard->change))
    return {false, disk_level::ok};
  return {false, std::holds_alternative<cluster::watch_keys>(op) ? disk_level::ok : disk_level::full};
}

} // namespace

cluster::write_class classify_write(const cluster::operation& op) {
  write_classifier request;
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    request.add(single->command.args());
  else if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op))
    for (const auto& queued : transaction->commands)
      queued.evaluated ? request.add_write(tolerated_level(*queued.evaluated))
                       : request.add(queued.command.args());
  else
    return classify_without_commands(op);
  return request.result();
}

std::uint64_t max_growth(const cluster::operation& op) {
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    return max_growth_of_command(single->command);
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op)) {
    std::uint64_t bytes = 0;
    for (const auto& queued : transaction->commands)
      bytes += max_growth_of_command(queued.command);
    return bytes;
  }
  // WATCH and the chunks of a slot have elements too, each of at least two bytes.
  const auto bytes = cluster::size_of(op);
  return classify_write(op).tolerated == disk_level::ok ? growth_from_arguments(bytes / 2, bytes) : 0;
}

std::uint64_t max_growth_of_entry(std::size_t bytes) {
  constexpr std::size_t min_command_bytes = 24; // SADD k m
  return growth_from_arguments(std::min(bytes / 2, max_cheap_arguments), bytes) +
         std::min(bytes / min_command_bytes, max_cheap_commands) * max_command_growth +
         max_stored_elements * max_pending_growth;
}

bool needs_trial(const cluster::operation& op) {
  const auto* const transaction = std::get_if<cluster::run_transaction>(&op);
  const bool is_evaluated = transaction && std::ranges::any_of(transaction->commands, [](const auto& queued) {
                              return queued.evaluated.has_value();
                            });
  return !is_evaluated && !is_read_only(op) && classify_write(op).needs_trial;
}

} // namespace troupe::store
