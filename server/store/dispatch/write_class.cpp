#include "server/store/dispatch/write_class.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/operations.hpp"

#include <algorithm>

namespace troupe::store {

namespace {

using cluster::disk_level;

/// Scripts tolerate `low`, because many only delete. Their trial refuses them if they grow the data.
disk_level tolerated_level(const command_info& info) {
  if (info.has(command_flag::denyoom))
    return disk_level::ok;
  if (info.has(command_flag::admin) || info.name == "FLUSHALL" || info.name == "FLUSHDB")
    return disk_level::exhausted;
  const auto deletes = [](const key_spec& spec) { return intersects(spec.flags, key_flag::delete_); };
  return !info.has(command_flag::may_grow) && std::ranges::any_of(info.keys, deletes) ? disk_level::full
                                                                                      : disk_level::low;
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
      tolerated_ = std::min(tolerated_.value_or(disk_level::exhausted), tolerated_level(*info));
  }

  /// A transaction without writes only runs on its client's node, under the limits of a read.
  cluster::write_class result() const {
    const bool is_cheap = commands_ <= max_cheap_commands && arguments_ <= max_cheap_arguments &&
                          stored_elements_ <= max_stored_elements;
    return {runs_lua_ || (tolerated_ && !is_cheap), tolerated_.value_or(disk_level::full),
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
    return {false, disk_level::low, 1}; // as PUBLISH
  // A move must be able to end on a full disk, and also to start: it makes room.
  const auto* const shard = std::get_if<cluster::change_shard>(&op);
  if (shard && std::holds_alternative<cluster::import_chunk>(shard->change))
    return {false, disk_level::ok};
  return {false, std::holds_alternative<cluster::watch_keys>(op) ? disk_level::low : disk_level::exhausted};
}

} // namespace

cluster::write_class classify_write(const cluster::operation& op) {
  write_classifier request;
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    request.add(single->command.args());
  else if (const auto* const transaction = std::get_if<cluster::run_transaction>(&op))
    for (const auto& queued : transaction->commands)
      request.add(queued.command.args());
  else
    return classify_without_commands(op);
  return request.result();
}

bool needs_trial(const cluster::operation& op) {
  const auto* const transaction = std::get_if<cluster::run_transaction>(&op);
  const bool is_evaluated = transaction && std::ranges::any_of(transaction->commands, [](const auto& queued) {
                              return queued.evaluated.has_value();
                            });
  return !is_evaluated && !is_read_only(op) && classify_write(op).needs_trial;
}

} // namespace troupe::store
