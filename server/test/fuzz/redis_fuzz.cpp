// Feeds arbitrary bytes to a Redis connection, in chunks whose size the first byte selects. The output must
// not depend on the chunking, and must be valid RESP even if the backend's replies are not.

#include "protocol/overloaded.hpp"
#include "server/resp/commands/command_table.hpp"
#include "server/resp/dispatch/dispatcher.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/store/text/ascii.hpp"
#include "test/fuzz/fuzz.hpp"

#include <algorithm>
#include <memory>

namespace troupe::test::redis_fuzz {

namespace {

const store::command_info* const commands[] = {store::find_command("GET"), store::find_command("SET")};

/// Replies to each command with its last argument as raw RESP.
void respond(resp::server_state& server, resp::connection& client) {
  auto& backend = server.node();
  const overloaded handle{[&](const cluster::store_request& request) {
                            const auto* const run = std::get_if<cluster::run_command>(&request.operation);
                            resp::on_reply(
                                server, client, request.key.ticket,
                                run ? cluster::typed_reply{std::string(run->command.args().back()) + "\r\n"}
                                    : cluster::typed_reply::error("ERR not a command"));
                          },
                          [&](const resp::read_barrier_request&) { backend.barriers().finish(true, {}); },
                          [&](const resp::status_request&) { resp::on_status_ready(server, client); },
                          [&](const resp::trace_request& request) {
                            resp::on_reply(server, client, request.key.ticket, cluster::typed_reply::ok());
                          },
                          [](const auto&) {}};
  for (const auto& request : backend.take_requests())
    std::visit(handle, request);
}

std::string output_for(std::string_view input, std::size_t chunk_size) {
  resp::backend backend({}, {});
  resp::server_state server({}, resp::all_port_commands(commands), backend);
  auto& client = server.clients().add({1, "127.0.0.1:1", "127.0.0.1:2"});
  std::string output;
  resp::output_chunk chunk;
  for (; !input.empty(); input.remove_prefix(std::min(chunk_size, input.size()))) {
    const auto copy = std::make_unique<std::string>(input.substr(0, chunk_size));
    resp::receive(server, client, *copy);
    do {
      resp::run_deferred(server);
      respond(server, client);
      resp::run_deferred(server); // resumes the commands that waited for a barrier
      resp::next_output(server, client, chunk);
      output += chunk.bytes();
    } while (!chunk.bytes().empty() || backend.has_requests());
  }
  return output;
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return;
  const auto input = test::as_text(data, size).substr(1);
  const auto unchunked = output_for(input, input.size());
  const bool counts_bytes =
      unchunked.find("qbuf=") != std::string::npos || unchunked.find("_input_bytes:") != std::string::npos;
  const bool is_random = store::to_lower(input).find("genpass") != std::string::npos;
  require(counts_bytes || is_random || output_for(input, 1 + data[0]) == unchunked,
          "the output does not depend on chunking");
  for (std::string_view rest = unchunked; !rest.empty();)
    require(!store::next_reply(rest).empty(), "the output is valid RESP");
}

} // namespace

TROUPE_FUZZ_TARGET("redis", fuzz)

} // namespace troupe::test::redis_fuzz
