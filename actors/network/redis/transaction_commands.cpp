// MULTI, EXEC, DISCARD, WATCH and UNWATCH.

#include "actors/network/redis/connection.hpp"
#include "store/oom.hpp"

namespace troupe::redis {

namespace {

void multi(call& c) {
  if (c.client.transaction().is_open())
    return c.answer.error("ERR MULTI calls can not be nested");
  c.client.transaction().open();
  c.answer.ok();
}

void discard(call& c) {
  if (!c.client.transaction().is_open())
    return c.answer.error("ERR DISCARD without MULTI");
  c.client.transaction().close();
  c.answer.ok();
}

/// Runs the transaction's local commands and merges their replies with the store's. They run last because the
/// store may abort the transaction, in which case its reply is an error or null.
std::string completed(connection& client, server& s, const transaction& t, std::string answer) {
  if (!answer.starts_with('*') || answer.starts_with("*-1"))
    return answer;
  auto rest = std::string_view(answer).substr(answer.find('\n') + 1);
  kv::reply whole;
  whole.set_limit(s.max_reply_bytes());
  whole.array(t.commands().size());
  for (const auto& queued : t.commands()) {
    if (queued.command->row.run == nullptr) {
      whole.add(kv::next_answer(rest));
      continue;
    }
    const auto before = whole.begin_command();
    const auto arguments = queued.words.words();
    call c{client, s, arguments, whole};
    queued.command->row.run(c);
    whole.end_command(before);
    if (whole.bytes().size() == before) // as with CLIENT REPLY OFF
      whole.ok();
  }
  return whole.take();
}

void exec(call& c) {
  auto& client = c.client;
  if (!client.transaction().is_open())
    return c.answer.error("ERR EXEC without MULTI");
  if (client.transaction().is_spoilt()) {
    client.transaction().close();
    return c.answer.error("EXECABORT Transaction discarded because of previous errors.");
  }
  const auto t = std::exchange(client.transaction(), {});
  if (c.server.is_full() && t.needs_memory()) // memory ran out after the commands were queued
    return c.answer.error("EXECABORT Transaction discarded because of: " + std::string(kv::oom_error));
  if (!t.needs_state())
    return c.answer.add(completed(client, c.server, t, "*0\r\n"));
  auto entry = t.for_state(client.session().database, c.server.is_full());
  if (t.is_for_state_only())
    return client.ask(std::move(entry), true);
  client.ask(std::move(entry), true, [&client, &s = c.server, t](std::string& answer) {
    answer = completed(client, s, t, std::move(answer));
  });
}

/// Stores the versions in the keyspace's reply, and turns it into the reply to WATCH.
void record_versions(connection& client, const troupe::command& keys, std::string& reply) {
  if (!reply.starts_with('*'))
    return;
  auto rest = std::string_view(reply).substr(reply.find('\n') + 1);
  for (std::size_t n = 0; n < keys.size() && rest.starts_with(':'); ++n) {
    const auto end = rest.find('\r');
    client.transaction().watch(client.session().database, keys[n], rest.substr(1, end - 1));
    rest.remove_prefix(end + 2);
  }
  reply = "+OK\r\n";
}

/// Reads the version of each key, for EXEC to compare. An absent key needs a write to get a version.
void watch(call& c) {
  if (c.client.transaction().is_open())
    return c.answer.error("ERR WATCH inside MULTI is not allowed");
  if (!c.client.transaction().has_room_for(c.arguments.subspan(1)))
    return c.answer.error("ERR Too many keys are watched: the limit is 16 MB");
  const auto database = c.client.session().database;
  const troupe::command keys(c.arguments.subspan(1));
  const auto on_read = [&client = c.client, database, keys](std::string& reply) {
    const bool has_absent_key = reply.find("\n:0\r") != std::string::npos;
    if (!has_absent_key)
      return record_versions(client, keys, reply);
    const auto on_write = [&client, keys, read_versions = reply](std::string& versions) {
      if (versions.starts_with("-ERR unknown command")) // the cluster's command version is still below 3
        versions = read_versions;
      record_versions(client, keys, versions);
    };
    client.retry_as_write(connection::for_state(database, keys.words(), ".watch"), on_write);
  };
  c.client.ask(connection::for_state(database, keys.words(), ".versions"), false, on_read);
}

void unwatch(call& c) {
  c.client.transaction().unwatch();
  c.answer.ok();
}

constexpr auto about_connection = kv::access::connection;

constexpr own_command table[] = {
    {{"DISCARD", 1, about_connection, {}, "transactions", "", "Discards a transaction."},
     discard,
     in_multi::at_once},
    {{"EXEC", 1, kv::access::frees, {}, "transactions", "", "Executes all queued commands atomically."},
     exec,
     in_multi::at_once},
    {{"MULTI",
      1,
      about_connection,
      {},
      "transactions",
      "",
      "Begins a transaction: commands are queued until EXEC."},
     multi,
     in_multi::at_once},
    {{"UNWATCH", 1, about_connection, {}, "transactions", "", "Forgets the watched keys."}, unwatch},
    {{"WATCH",
      -2,
      kv::access::reads,
      {1, -1, 1},
      "transactions",
      "key [key ...]",
      "Aborts the next EXEC if any of the keys changes."},
     watch,
     in_multi::at_once},
};

} // namespace

std::span<const own_command> transaction_commands() { return table; }

} // namespace troupe::redis
