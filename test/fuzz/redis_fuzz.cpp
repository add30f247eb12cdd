// Feeds arbitrary bytes to a Redis connection, in chunks whose size the first byte selects. The output must
// not depend on the chunking, and must be valid RESP even if the backend's replies are not.

#include "actors/network/redis/connection.hpp"
#include "test/fuzz/fuzz.hpp"

#include <algorithm>
#include <memory>

using namespace troupe;
using test::require;

namespace {

constexpr kv::command_info table[] = {
    {"GET", 2, kv::access::reads, {1, 1, 1}, "string", "key", ""},
    {"SET", -3, kv::access::writes, {1, 1, 1}, "string", "key value", ""},
};
constexpr const kv::command_info* rows[] = {&table[0], &table[1]};

/// Replies synchronously from `submit`, with the command's last argument as raw RESP.
class state : public redis::surroundings {
 public:
  void submit(redis::connection& from, redis::request r) override {
    from.answer(r.ticket, std::string(r.command[r.command.size() - 1]) + "\r\n");
  }
  void record(redis::connection& from, std::uint64_t ticket, std::chrono::seconds) override {
    from.answer(ticket, "+OK\r\n");
  }
  void wake(redis::connection&) override {}
  redis::facts describe() override { return {}; }
  redis::cluster_facts cluster() override { return {}; }
  std::uint64_t used_memory() override { return 0; }
  kv::holding held_by(int, std::string_view) override { return {}; }
};

std::string told(std::string_view input, std::size_t piece) {
  state s;
  redis::server server({}, rows, s, {});
  redis::connection client(server, "127.0.0.1:1", "127.0.0.1:2");
  std::string all;
  std::string buffer;
  for (; !input.empty(); input.remove_prefix(std::min(piece, input.size()))) {
    const auto copy = std::make_unique<std::string>(input.substr(0, piece));
    client.receive(*copy);
    server.run_deferred();
    for (client.next_output(buffer); !buffer.empty(); client.next_output(buffer))
      all += buffer;
  }
  return all;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return 0;
  const auto input = test::as_text(data, size).substr(1);
  const auto whole = told(input, input.size());
  const bool counts_bytes =
      whole.find("qbuf=") != std::string::npos || whole.find("_input_bytes:") != std::string::npos;
  require(counts_bytes || told(input, 1 + data[0]) == whole, "the output does not depend on chunking");
  for (std::string_view rest = whole; !rest.empty();)
    require(!kv::next_answer(rest).empty(), "the output is valid RESP");
  return 0;
}
