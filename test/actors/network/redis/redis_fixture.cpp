#include "test/actors/network/redis/redis_fixture.hpp"

#include "store/commands.hpp"

namespace troupe::test {

std::vector<const store::command_info*> fake_store_commands() {
  std::vector<const store::command_info*> result;
  for (const auto* const name :
       {"BLPOP", "DEL", "DBSIZE", "EVAL", "GET", "MEMORY USAGE", "MSET", "SET", "XREAD", "XREADGROUP"})
    result.push_back(store::find_command(name));
  return result;
}

redis_fixture::redis_fixture(redis::settings config)
    : server(std::move(config), fake_store_commands(), *this, std::chrono::seconds(1'700'000'000)),
      client(server, "127.0.0.1:50001", "127.0.0.1:6379") {}

std::string redis_fixture::send(redis::connection& connection, std::string_view bytes) {
  // A temporary copy lets ASan detect any use of the input after this call.
  const auto copy = std::make_unique<std::string>(bytes);
  connection.receive(*copy);
  return read(connection);
}

std::string redis_fixture::read(redis::connection& connection) {
  server.run_deferred();
  std::string result;
  std::string chunk;
  for (connection.next_output(chunk); !chunk.empty(); connection.next_output(chunk))
    result += chunk;
  return result;
}

std::string redis_fixture::submitted() {
  server.run_deferred();
  return std::exchange(submitted_, {});
}

std::string redis_fixture::reply_nth(std::size_t index, std::string_view text) {
  const auto [from, request] = std::move(pending_.at(index));
  pending_.erase(pending_.begin() + static_cast<std::ptrdiff_t>(index));
  from->on_reply(request.ticket, std::string(text));
  return read(*from);
}

void redis_fixture::submit(redis::connection& from, redis::request request) {
  submitted_ += (request.is_write ? "write " : "read ") + to_string(request.command) + "\n";
  pending_.push_back({&from, std::move(request)});
}

} // namespace troupe::test
