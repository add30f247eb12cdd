#include "server/router/clients/popped_elements.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/authorization.hpp"
#include "server/store/reply.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/types/collections.hpp"

#include <algorithm>
#include <array>

namespace troupe::router {

namespace {

/// Keeps a write to about a thousand elements.
constexpr std::size_t popped_element_weight = 1'024;

/// The command that reverts a pop, or nothing if this is another command. Precondition: it is valid.
std::string_view reverting_push(const store::command_info& info, store::arg_span args) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 6> pushes{{{"LPOP", "LPUSH"},
                                                                                 {"RPOP", "RPUSH"},
                                                                                 {"ZPOPMIN", "ZADD"},
                                                                                 {"ZPOPMAX", "ZADD"},
                                                                                 {"ZMPOP", "ZADD"},
                                                                                 {"SPOP", "SADD"}}};
  for (const auto& [pop, push] : pushes)
    if (info.name == pop)
      return push;
  if (info.name != "LMPOP")
    return {};
  const auto end = 2 + store::key_positions(info, args).size();
  return end < args.size() && store::equals_ignore_case(args[end], "LEFT") ? "LPUSH" : "RPUSH";
}

/// Appends the elements of one pop to a list, in pieces of a limited weight.
class popped_elements_writer {
 public:
  popped_elements_writer(popped_elements origin, std::vector<popped_elements>& out)
      : origin_(std::move(origin)), out_(out) {}

  /// @param score  empty unless the element is a member of a sorted set
  void add(std::string_view element, std::string_view score = {}) {
    if (weight_ >= max_return_weight || element.size() >= max_return_weight) {
      out_.push_back(origin_);
      weight_ = 0;
    }
    weight_ += popped_element_weight + element.size();
    out_.back().elements.emplace_back(element);
    if (!score.empty())
      out_.back().scores.emplace_back(score);
  }

 private:
  popped_elements origin_; ///< without elements
  std::vector<popped_elements>& out_;
  std::size_t weight_ = max_return_weight;
};

/// Consumes the tokens up to the next string or score, and returns that.
std::optional<std::string_view> next_popped_value(std::string_view& reply) {
  while (const auto token = store::next_token(reply))
    if (!token->is_null() && (token->kind == '$' || token->kind == ','))
      return token->text;
  return std::nullopt;
}

command make_push(const popped_elements& popped) {
  std::vector<std::string_view> args{popped.push, popped.key};
  if (!popped.scores.empty()) // a member that has been added again keeps its newer score
    args.emplace_back("NX");
  for (auto n = popped.elements.size(); n > 0; --n) {
    if (!popped.scores.empty())
      args.emplace_back(popped.scores.at(n - 1));
    args.emplace_back(popped.elements[n - 1]);
  }
  return command(args);
}

} // namespace

std::size_t return_weight(const popped_elements& popped) {
  constexpr std::size_t key_copies = 4; // see `make_return`
  auto weight = key_copies * popped.key.size();
  for (const auto& element : popped.elements)
    weight += popped_element_weight + element.size();
  return weight;
}

std::optional<observed_pop> observed_pop::of(const cluster::log_payload& write,
                                             const store::keyspace_data& state) {
  const auto* const single = std::get_if<cluster::run_command>(&write.operation);
  const auto args = single ? single->command.args() : store::arg_span();
  const auto* const info = store::find_command(args);
  if (!info || !store::validate_command(info, args).empty())
    return std::nullopt;
  observed_pop pop;
  pop.database_ = write.database;
  pop.push_ = reverting_push(*info, args);
  pop.names_key_ = info->name.ends_with("MPOP");
  if (pop.push_.empty())
    return std::nullopt;
  for (const auto position : store::key_positions(*info, args))
    if (const auto stored = state.databases[write.database].find(args[position]))
      pop.expiries_.emplace(args[position], stored->expires_at);
  return pop;
}

void observed_pop::read_reply(std::string_view reply, std::vector<popped_elements>& out) const {
  const auto source = names_key_ ? expiries_.find(next_popped_value(reply).value_or("")) : expiries_.begin();
  if (source == expiries_.end())
    return;
  popped_elements_writer writer({database_, source->first, source->second, std::string(push_)}, out);
  while (const auto element = next_popped_value(reply))
    writer.add(*element, push_ == "ZADD" ? next_popped_value(reply).value_or("") : "");
}

void copy_held_pop(const store::held_pop& pop, wall_time expires_at, std::vector<popped_elements>& out) {
  const auto* const elements = pop.elements.as<store::list>();
  const auto* const push = !elements ? "ZADD" : pop.end == store::pop_end::front ? "LPUSH" : "RPUSH";
  popped_elements_writer writer(
      {static_cast<cluster::database_index>(pop.database), pop.key, expires_at, push}, out);
  if (elements)
    for (const auto& element : *elements)
      writer.add(element);
  else if (const auto* const members = pop.elements.as<store::sorted_set>())
    members->for_each([&](const auto& next) { writer.add(next.member, store::format_double(next.score)); });
}

bool fits_key(const popped_elements& popped, const store::keyspace_data& state) {
  const auto stored = state.databases[popped.database].find(popped.key);
  const std::string_view type = popped.push == "ZADD" ? "zset" : popped.push == "SADD" ? "set" : "list";
  return !stored || store::type_name(stored->value) == type;
}

std::optional<cluster::caller> find_exec_caller(const store::user_table& users) {
  constexpr auto categories = static_cast<std::uint32_t>(store::acl::transaction | store::acl::slow);
  for (const auto& entry : users.entries())
    if (const cluster::caller caller{entry.user->id};
        store::is_permitted(users, cluster::client_origin{caller, "EXEC", categories}))
      return caller;
  return std::nullopt;
}

/// The pushes have the form of a script's effects, which need no permission and no room. The transaction
/// around them adds the checks of the slot and of the key's version.
cluster::run_transaction make_return(std::span<const popped_elements* const> latest_first,
                                     const store::keyspace_data& state, cluster::caller caller) {
  constexpr std::uint32_t max_conflicts = 3; // the key of a busy queue changes during every attempt
  const auto& latest = *latest_first.front();
  const auto& db = state.databases[latest.database];
  cluster::script_effects script{{}, "+OK\r\n"};
  for (const auto* const popped : latest_first)
    script.effects.emplace_back(cluster::replay_command{latest.database, make_push(*popped)});
  const bool sets_expiry = latest.expires_at != max_wall_time && !db.find(latest.key);
  if (sets_expiry) {
    const auto time = std::to_string(state.shared.offset.to_unix(latest.expires_at));
    script.effects.emplace_back(cluster::replay_command{latest.database, {"PEXPIREAT", latest.key, time}});
  }
  cluster::run_transaction transaction{.watched = {}, .commands = {}, .caller = caller};
  transaction.commands.push_back({latest.database, {"EXISTS", latest.key}, std::move(script)});
  if (sets_expiry || latest.conflicts < max_conflicts)
    transaction.watched.push_back({latest.database, latest.key, db.watch_version(latest.key)});
  return transaction;
}

} // namespace troupe::router
