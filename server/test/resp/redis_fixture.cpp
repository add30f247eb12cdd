#include "server/test/resp/redis_fixture.hpp"

#include "protocol/overloaded.hpp"
#include "server/resp/commands/command_table.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::test {

std::vector<const store::command_info*> fake_store_commands() {
  std::vector<const store::command_info*> result;
  for (const auto* const name :
       {"BLPOP", "DEL", "DBSIZE", "EVAL", "GET", "MEMORY USAGE", "MSET", "SET", "XREAD", "XREADGROUP"})
    result.push_back(store::find_command(name));
  return result;
}

std::string describe(const cluster::store_request& request) {
  const auto in = [](int database, const std::string& text) {
    return database == 0 ? text : fmt::format("db{} {}", database, text);
  };
  const overloaded format{[&](const cluster::run_command& run) {
                            return in(request.database, (run.phase == cluster::blocking_phase::non_blocking
                                                             ? ""
                                                             : fmt::format("{} ", to_string(run.phase))) +
                                                            to_string(run.command));
                          },
                          [&](const cluster::watch_keys& watch) {
                            return in(request.database,
                                      (watch.assigns_versions ? "assign versions " : "read versions ") +
                                          to_string(watch.keys));
                          },
                          [&](const cluster::run_transaction& transaction) {
                            std::string text = transaction.watched.empty() ? "exec" : "exec watching";
                            for (const auto& [database, key, version] : transaction.watched)
                              text += fmt::format(" {}:{}={}", int{database}, key, version);
                            for (const auto& [database, command, evaluated] : transaction.commands)
                              text += "; " + in(database, to_string(command));
                            return text;
                          },
                          [](const auto& other) { return std::string(other.type_name); }};
  return std::visit(format, request.operation);
}

cluster::outcome outcome_of(const cluster::operation& operation, std::string_view reply) {
  using namespace cluster::outcomes;
  if (reply.starts_with('-'))
    return failed(reply.substr(1));
  const auto first = store::next_token(reply);
  if (std::holds_alternative<cluster::check_no_writes>(operation))
    return scripts_checked{first.value().count == 1};
  if (std::holds_alternative<cluster::watch_keys>(operation)) {
    key_versions found;
    while (const auto token = store::next_token(reply))
      found.versions.push_back(static_cast<std::uint64_t>(token->count));
    return found;
  }
  if (!std::holds_alternative<cluster::run_transaction>(operation))
    return succeeded{};
  if (first.value().is_null())
    return transaction_aborted{};
  transaction_executed executed;
  for (std::size_t position = 0; position < first.value().elements(); ++position)
    if (const auto element = store::next_reply(reply); element.starts_with('-'))
      executed.failures.emplace(position, failed(element.substr(1)));
  return executed;
}

redis_fixture::redis_fixture(resp::settings config)
    : server(std::move(config), resp::all_port_commands(fake_store_commands()), backend_) {}

void redis_fixture::report_status() {
  resp::response_batch batch;
  batch.status = std::make_shared<resp::node_status>(resp::node_status{stats, status, {}, loading});
  backend_.update(batch);
}

bool redis_fixture::answer_settings(const cluster::store_request& request) {
  if (const auto* const change = std::get_if<cluster::change_settings>(&request.operation))
    resp::apply_changes(server.settings(), change->settings);
  else if (!std::holds_alternative<cluster::get_settings>(request.operation))
    return false;
  resp::on_reply(server, *server.connections().at(request.key.client), request.key.ticket,
                 cluster::typed_reply::ok());
  return true;
}

void redis_fixture::run() {
  const overloaded handle{
      [&](const cluster::store_request& request) {
        if (answers_settings && answer_settings(request))
          return;
        submitted_ += describe(request) + "\n";
        pending_.push_back(request);
      },
      [&](const resp::status_request& request) {
        report_status();
        resp::on_status_ready(server, *server.connections().at(request.client));
      },
      [&](const resp::read_barrier_request&) { backend_.barriers().finish(true, server.now()); },
      [&](const resp::trace_request& request) { traces.push_back(request); },
      [&](const auto& other) { submitted_ += std::string(other.type_name) + "\n"; }};
  for (resp::run_deferred(server); backend_.has_requests(); resp::run_deferred(server))
    for (const auto& request : backend_.take_requests())
      std::visit(handle, request);
}

std::string redis_fixture::send(resp::connection& connection, std::string_view bytes) {
  // A temporary copy lets ASan detect any use of the input after this call.
  const auto copy = std::make_unique<std::string>(bytes);
  resp::receive(server, connection, *copy);
  return read(connection);
}

std::string redis_fixture::read(resp::connection& connection) {
  std::string result;
  resp::output_chunk chunk;
  do {
    run();
    resp::next_output(server, connection, chunk);
    result += chunk.bytes();
  } while (!chunk.bytes().empty() || backend_.has_requests());
  return result;
}

std::string redis_fixture::submitted() {
  run();
  return std::exchange(submitted_, {});
}

std::string redis_fixture::reply_nth(std::size_t index, std::string_view text) {
  run();
  const auto request = pending_.at(index);
  pending_.erase(pending_.begin() + static_cast<std::ptrdiff_t>(index));
  auto& receiver = *server.connections().at(request.key.client);
  resp::on_reply(server, receiver, request.key.ticket,
                 {std::string(text), outcome_of(request.operation, text)});
  return read(receiver);
}

bool redis_fixture::was_woken(const resp::connection& connection) {
  std::vector<resp::client_id> woken;
  backend_.take_woken(woken);
  return std::ranges::count(woken, connection.id()) > 0;
}

} // namespace troupe::test
