#include "test/actors/network/redis/stage.hpp"

namespace troupe::test {

namespace {

using kv::access;

constexpr kv::command_info table[] = {
    {".IN", -3, access::reads, {}, "internal", "", ""},
    {"BLPOP",
     -3,
     access::frees,
     {1, -2, 1},
     "list",
     "key [key ...] timeout",
     "Pops an element, or blocks.",
     nullptr,
     false,
     false,
     "list"},
    {"DEL", -2, access::frees, {1, -1, 1}, "generic", "key [key ...]", "Deletes keys."},
    {"DBSIZE", 1, access::reads, {}, "generic", "", "Counts keys."},
    {"EVAL",
     -3,
     access::writes,
     {2, 0, 1},
     "scripting",
     "script numkeys [key ...] [arg ...]",
     "Runs a script.",
     nullptr,
     true},
    {"GET", 2, access::reads, {1, 1, 1}, "string", "key", "Returns a value."},
    {"MEMORY USAGE",
     -3,
     access::reads,
     {2, 2, 1},
     "generic",
     "key [SAMPLES count]",
     "Returns the size of a key."},
    {"MSET", -3, access::writes, {1, -1, 2}, "string", "key value [key value ...]", "Sets several keys."},
    {"SET", -3, access::writes, {1, 1, 1}, "string", "key value [NX | XX] [GET]", "Sets a key."},
    {"XREAD",
     -4,
     access::reads,
     {1, 1, 1},
     "stream",
     "",
     "Reads streams.",
     nullptr,
     false,
     false,
     "stream",
     true},
    {"XREADGROUP",
     -7,
     access::writes,
     {4, 4, 1},
     "stream",
     "",
     "Reads for a group.",
     nullptr,
     false,
     false,
     "stream",
     true},
};

} // namespace

std::vector<const kv::command_info*> some_commands() {
  std::vector<const kv::command_info*> all;
  for (const auto& row : table)
    all.push_back(&row);
  return all;
}

redis_stage::redis_stage(redis::settings s)
    : server(std::move(s), some_commands(), *this, std::chrono::seconds(1'700'000'000)),
      client(server, "127.0.0.1:50001", "127.0.0.1:6379") {}

std::string redis_stage::send(redis::connection& c, std::string_view bytes) {
  // A temporary copy lets ASan detect any use of the input after this call.
  const auto copy = std::make_unique<std::string>(bytes);
  c.receive(*copy);
  return read(c);
}

std::string redis_stage::read(redis::connection& c) {
  server.run_deferred();
  std::string all;
  std::string piece;
  for (c.next_output(piece); !piece.empty(); c.next_output(piece))
    all += piece;
  return all;
}

std::string redis_stage::asked() {
  server.run_deferred();
  return std::exchange(asked_, {});
}

std::string redis_stage::answer_nth(std::size_t n, std::string_view text) {
  const auto [from, request] = std::move(waiting_.at(n));
  waiting_.erase(waiting_.begin() + static_cast<std::ptrdiff_t>(n));
  from->answer(request.ticket, std::string(text));
  return read(*from);
}

void redis_stage::submit(redis::connection& from, redis::request r) {
  asked_ += (r.writes ? "write " : "read ") + to_string(r.command) + "\n";
  waiting_.push_back({&from, std::move(r)});
}

} // namespace troupe::test
