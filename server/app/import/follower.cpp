#include "server/app/import/follower.hpp"

#include "app/command_line.hpp"
#include "server/app/import/translation.hpp"
#include "server/store/ascii.hpp"

namespace troupe::app::migration {

namespace {

/// Leaves a margin for clock skew.
constexpr auto max_follow_lag = follow_expiry_delay - std::chrono::hours(1);

bool affects_other_keys(const arg_list& args) {
  return args[0] == "FLUSHALL" || args[0] == "FLUSHDB" || args[0] == "SWAPDB" ||
         (args[0] == "FUNCTION" && args.size() > 1 && store::equals_ignore_case(args[1], "FLUSH"));
}

bool changes_data(const replicated_command& command, const dataset_digest& source) {
  const auto& args = command.args;
  // PFCOUNT is replicated because it caches its result in the value.
  for (const char* name : {"PING", "REPLCONF", "MULTI", "EXEC", "PUBLISH", "SPUBLISH", "SCRIPT", "PFCOUNT"})
    if (args[0] == name)
      return false;
  const auto key = args.size() > 1 ? source.keys.find({command.database, args[1]}) : source.keys.end();
  if (key == source.keys.end())
    return true;
  if ((args[0] == "DEL" || args[0] == "UNLINK") && args.size() == 2)
    return key->second.vanishes_at_ms > expiry_horizon_ms();
  return args[0] != "HDEL" || key->second.first_field_expiry_ms > expiry_horizon_ms();
}

} // namespace

void follower::catch_up(std::uint64_t offset) {
  while (stream_.offset() < offset)
    step(offset);
  target_.drain();
  link_.set_applied(target_.confirmed());
}

void follower::step(std::uint64_t limit) {
  while (auto command = stream_.next(limit))
    apply(std::move(*command));
  if (!is_in_transaction_)
    target_.mark(stream_.offset());
  if (stream_.offset() >= limit)
    return;
  if (!link_.has_unread())
    target_.drain();
  link_.set_applied(target_.confirmed());
  report_lag();
  stream_.feed(link_.read());
}

void follower::apply(replicated_command command) {
  const auto& name = command.args[0];
  if (is_target_shared_ && affects_other_keys(command.args))
    throw std::runtime_error(
        fmt::format("cannot replicate {} with --add: it would affect the target's other data", name));
  if (name == "MULTI" || name == "EXEC") {
    is_in_transaction_ = name == "MULTI";
  } else if (name == "PING") { // keeps the connection to the target from idling
    queued_.push_back({0, {"PING"}});
  } else if (name != "REPLCONF") {
    ++applied_commands_;
    const auto database = command.database;
    translate(std::move(command), follow_expiry_delay, [this, database](arg_list chunk) {
      queued_.push_back({database, std::move(chunk)});
    });
  }
  if (!is_in_transaction_)
    commit();
}

void follower::commit() {
  const auto first = queued_.size() > 1 ? describe(queued_.front().args) : "";
  if (!target_.send_transaction(std::exchange(queued_, {})))
    fmt::print(stderr, "Applying a command or transaction above 16 MB in several steps: {}\n", first);
  target_.mark(stream_.offset());
}

void follower::report_lag() {
  const auto lag = link_.lag();
  if (lag.age > max_follow_lag)
    throw std::runtime_error(fmt::format("the target lags by more than {} hours", max_follow_lag.count()));
  progress_.report([&] {
    return fmt::format("Following: {} applied; the lag is {}, {:.1f} s",
                       pluralize(applied_commands_, "command"), pluralize(lag.bytes, "byte"),
                       lag.age.count());
  });
}

std::optional<replicated_command> find_write(replica_link& link, command_stream& stream, std::uint64_t end,
                                             const dataset_digest& source) {
  while (true) {
    while (auto command = stream.next(end))
      if (changes_data(*command, source))
        return command;
    if (stream.offset() >= end)
      return std::nullopt;
    stream.feed(link.read());
  }
}

} // namespace troupe::app::migration
