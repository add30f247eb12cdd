#include "server/admin/import/shard_client.hpp"

#include "server/admin/import/command_keys.hpp"
#include "server/admin/import/key_commands.hpp"
#include "server/admin/import/progress.hpp"
#include "server/store/text/ascii.hpp"

#include <algorithm>
#include <thread>

namespace troupe::admin {

namespace {

constexpr std::size_t max_merged_commands = 1'000;
constexpr std::size_t max_merged_bytes = 1 << 20;
constexpr std::chrono::seconds redirect_timeout(60);
constexpr std::chrono::milliseconds redirect_pause(10);

bool is_flush(const arg_list& command) { return is_one_of(command[0], {"FLUSHALL", "FLUSHDB"}); }

bool is_redirect(const resp_reply& reply) { return reply.is_error() && reply.text.starts_with("MOVED "); }

/// Returns nullopt if the keys are in several slots. Any shard can take a command without keys.
std::optional<cluster::hash_slot> slot_of_command(const arg_list& command) {
  // This saves the copy of a large value, and the channel of SPUBLISH is routed like a key.
  if (command.size() > 1 && is_one_of(command[0], {"RESTORE", "SET", "SPUBLISH"}))
    return cluster::slot_of(command[1]);
  auto keys = keys_of({0, command}).value_or(command_keys{});
  keys.written.insert(keys.written.end(), keys.read.begin(), keys.read.end());
  const auto slot = keys.written.empty() ? cluster::hash_slot{0} : cluster::slot_of(keys.written.front().key);
  const auto is_in_slot = [slot](const key_name& name) { return cluster::slot_of(name.key) == slot; };
  return std::ranges::all_of(keys.written, is_in_slot) ? std::optional(slot) : std::nullopt;
}

} // namespace

shard_client::shard_client(endpoint server) : server_(std::move(server)), owners_(cluster::slot_count) {
  learn(server_group(server_));
}

reply_list shard_client::execute(const std::vector<arg_list>& commands) {
  reply_list replies(commands.size());
  queue_map queues;
  for (std::size_t n = 0; n < commands.size(); ++n) {
    const auto& command = commands[n];
    if (is_flush(command) || is_one_of(command[0], {"FUNCTION", "SCRIPT", "PING"})) {
      drain(queues);
      replies[n] = execute_everywhere(command);
    } else if (const auto slot = slot_of_command(command)) {
      queues[*slot].commands.push_back({&command, &replies[n]});
    } else {
      replies[n] = {'-', "CROSSSLOT its keys are in different slots", {}};
    }
  }
  drain(queues);
  return replies;
}

// ---- commands with keys

void shard_client::drain(queue_map& queues) {
  for (auto progressed_at = steady::now(); !queues.empty();) {
    if (run_round(queues))
      progressed_at = steady::now();
    else if (steady::now() - progressed_at < redirect_timeout)
      std::this_thread::sleep_for(redirect_pause);
    else
      throw std::runtime_error(fmt::format("{}: the shards keep redirecting {}", server_.address,
                                           describe(*queues.begin()->second.commands.front().command)));
    std::erase_if(queues, [](const auto& entry) { return entry.second.commands.empty(); });
  }
}

bool shard_client::run_round(queue_map& queues) {
  struct exchange {
    std::vector<slot_queue*> queues;
    std::vector<arg_list> pipeline;
    reply_list replies;
  };
  std::map<net::resp_client*, exchange> exchanges;
  for (auto& [slot, queue] : queues) {
    auto& next = exchanges[&client_for(owners_[slot])];
    next.queues.push_back(&queue);
    add_request(queue, next.pipeline);
  }
  for (auto& [client, next] : exchanges)
    client->call(
        next.pipeline, [out = &next.replies](reply_list replies) { *out = std::move(replies); },
        net::max_data_reply_bytes);
  await_replies();
  bool has_progressed = false;
  for (const auto& [client, next] : exchanges) {
    std::span<const resp_reply> rest(next.replies);
    for (auto* const queue : next.queues) {
      const auto count = queue->in_flight == 1 ? 1 : queue->in_flight + 2;
      has_progressed = complete(*queue, rest.first(count), *client) || has_progressed;
      rest = rest.subspan(count);
    }
  }
  return has_progressed;
}

void shard_client::add_request(slot_queue& queue, std::vector<arg_list>& pipeline) {
  const auto limit = queue.is_split ? 1 : std::min(queue.commands.size(), max_merged_commands);
  auto bytes = size_of(*queue.commands.front().command);
  for (queue.in_flight = 1; queue.in_flight < limit; ++queue.in_flight)
    if (bytes += size_of(*queue.commands[queue.in_flight].command); bytes > max_merged_bytes)
      break;
  if (queue.in_flight > 1)
    pipeline.push_back({"MULTI"});
  for (std::size_t n = 0; n < queue.in_flight; ++n)
    pipeline.push_back(*queue.commands[n].command);
  if (queue.in_flight > 1)
    pipeline.push_back({"EXEC"});
}

bool shard_client::complete(slot_queue& queue, std::span<const resp_reply> replies,
                            const net::resp_client& sender) {
  const bool is_transaction = queue.in_flight > 1;
  if (is_transaction && replies.front().is_error()) // the commands have run singly, in any order
    sender.fail("MULTI: " + replies.front().text);
  for (const auto& reply : replies)
    if (follow_redirect(reply, sender))
      return false;
  const auto& verdict = replies.back();
  if (verdict.is_error() && !is_rejection(verdict.text))
    sender.fail(fmt::format("{}: {}", describe(*queue.commands.front().command), verdict.text));
  if (is_transaction && verdict.is_error()) {
    queue.is_split = true;
    return true;
  }
  if (is_transaction && verdict.elements.size() != queue.in_flight)
    sender.fail("protocol error: unexpected reply to EXEC");
  for (std::size_t n = 0; n < queue.in_flight; ++n) {
    *queue.commands.front().reply = is_transaction ? verdict.elements[n] : verdict;
    queue.commands.pop_front();
  }
  return true;
}

bool shard_client::follow_redirect(const resp_reply& reply, const net::resp_client& sender) {
  if (!is_redirect(reply))
    return false;
  std::string_view rest = reply.text;
  store::take_until(rest, ' ');
  const auto slot = parse_unsigned(store::take_until(rest, ' '));
  if (!slot || *slot >= cluster::slot_count)
    sender.fail("protocol error: " + reply.text);
  owners_[*slot] = cluster_address(rest, sender.address());
  return true;
}

// ---- commands for all shards

/// A slot that moves between two shards' flushes would keep its keys.
resp_reply shard_client::execute_everywhere(const arg_list& command) {
  reply_list replies;
  if (is_flush(command))
    while_settled(server_, [&](const server_group& shards) { replies = broadcast(command, shards); });
  else
    replies = broadcast(command);
  const auto error = std::ranges::find_if(replies, &resp_reply::is_error);
  return error != replies.end() ? *error : replies.front();
}

reply_list shard_client::broadcast(const arg_list& command) {
  return broadcast(command, server_group(server_));
}

reply_list shard_client::broadcast(const arg_list& command, const server_group& shards) {
  learn(shards);
  reply_list replies;
  replies.reserve(shards.owners.size());
  for (const auto& owner : shards.owners)
    replies.push_back(client_for(owner.node.address).call(command));
  return replies;
}

// ---- connections

void shard_client::learn(const server_group& shards) {
  for (const auto& owner : shards.owners)
    for (const auto& range : owner.slots)
      std::fill_n(owners_.begin() + range.first, range.size(), owner.node.address);
}

net::resp_client& shard_client::client_for(const std::string& address) {
  if (const auto known = clients_.find(address); known != clients_.end())
    return known->second;
  const net::resp_client::credentials login{server_.user, server_.password, server_.tls.get()};
  return clients_.try_emplace(address, address, login, net::client_timeouts{}, &io_).first->second;
}

void shard_client::await_replies() {
  for (auto& [address, client] : clients_)
    while (client.has_pending())
      client.wait();
}

} // namespace troupe::admin
