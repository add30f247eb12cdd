// Feeds arbitrary bytes to a Redis connection, in chunks whose size the first byte selects. The output must
// not depend on the chunking, and must be valid RESP even if the backend's replies are not.

#include "actors/network/redis/connection.hpp"
#include "store/commands.hpp"
#include "test/fuzz/fuzz.hpp"

#include <algorithm>
#include <memory>

using namespace troupe;
using test::require;

namespace {

const store::command_info* const commands[] = {store::find_command("GET"), store::find_command("SET")};

/// Replies synchronously from `submit`, with the command's last argument as raw RESP.
class echo_backend : public redis::backend {
 public:
  void submit(redis::connection& from, redis::request request) override {
    from.on_reply(request.ticket, std::string(request.command[request.command.size() - 1]) + "\r\n");
  }
  void start_trace(redis::connection& from, std::uint64_t ticket, std::chrono::seconds) override {
    from.on_reply(ticket, "+OK\r\n");
  }
  void wake(redis::connection&) override {}
  redis::node_stats get_stats() override { return {}; }
  redis::cluster_status get_cluster_status() override { return {}; }
  std::uint64_t used_memory() override { return 0; }
  store::key_info peek_key(int, std::string_view) override { return {}; }
};

std::string output_for(std::string_view input, std::size_t chunk_size) {
  echo_backend backend;
  redis::server_state server({}, commands, backend, {});
  redis::connection client(server, "127.0.0.1:1", "127.0.0.1:2");
  std::string output;
  std::string buffer;
  for (; !input.empty(); input.remove_prefix(std::min(chunk_size, input.size()))) {
    const auto copy = std::make_unique<std::string>(input.substr(0, chunk_size));
    client.receive(*copy);
    server.run_deferred();
    for (client.next_output(buffer); !buffer.empty(); client.next_output(buffer))
      output += buffer;
  }
  return output;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return 0;
  const auto input = test::as_text(data, size).substr(1);
  const auto unchunked = output_for(input, input.size());
  const bool counts_bytes =
      unchunked.find("qbuf=") != std::string::npos || unchunked.find("_input_bytes:") != std::string::npos;
  require(counts_bytes || output_for(input, 1 + data[0]) == unchunked,
          "the output does not depend on chunking");
  for (std::string_view rest = unchunked; !rest.empty();)
    require(!store::next_reply(rest).empty(), "the output is valid RESP");
  return 0;
}
