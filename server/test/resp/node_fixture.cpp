#include "server/test/resp/node_fixture.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/limits/oom.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <algorithm>

namespace troupe::test {

namespace {

resp::monotonic_micros to_micros(instant time) {
  return std::chrono::duration_cast<resp::monotonic_micros>(time.since_start);
}

} // namespace

node_fixture::node_fixture(const resp::settings& config)
    : frontend_(config, sockets_, std::bind_front(&node_fixture::on_requests, this), to_micros(now_),
                std::chrono::seconds(1'700'000'000)) {
  local.options.wants_key_ready = true;
}

node_fixture::client node_fixture::connect() {
  resp::socket_event opened = resp::socket_opened{++last_client_, "127.0.0.1:50000", "127.0.0.1:6379"};
  frontend_.on_socket_event(opened);
  return last_client_;
}

void node_fixture::receive(client from, std::string bytes, bool is_at_end) {
  resp::socket_event input = resp::socket_read{from, std::move(bytes), is_at_end};
  frontend_.on_socket_event(input);
  run_until_idle();
}

std::string node_fixture::send(client from, std::string commands) {
  std::replace(commands.begin(), commands.end(), ';', '\n');
  receive(from, commands + '\n');
  return read(from);
}

std::string node_fixture::read(client from) {
  const auto bytes = read_bytes(from);
  std::string replies;
  for (std::string_view rest = bytes; !rest.empty();)
    replies += (replies.empty() ? "" : "; ") + format_reply(store::next_reply(rest));
  return replies;
}

void node_fixture::resume_reading(client id) {
  sockets_.stalled.erase(id);
  resp::socket_event written = resp::socket_written{id};
  frontend_.on_socket_event(written);
  run_until_idle();
}

void node_fixture::apply_remote(std::string_view command, cluster::database_index database) {
  auto result = execute(cluster::run_command{to_command(command)}, database);
  responses_.add_events(result.events);
  run_until_idle();
}

std::string node_fixture::change_shard(cluster::shard_change change) {
  auto result = execute(cluster::change_shard{std::move(change)}, 0);
  responses_.add_events(result.events);
  run_until_idle();
  return format_reply(result.reply);
}

void node_fixture::report_shards() {
  auto view = std::make_shared<resp::shard_view>();
  view->state = local.state.state().shard;
  view->shards.push_back({.name = view->state ? view->state->name : "", .is_reachable = true});
  view->shards.insert(view->shards.end(), other_shards.begin(), other_shards.end());
  resp::response_batch batch = responses_.take();
  batch.responses.emplace_back(resp::shards_changed{std::move(view)});
  frontend_.on_responses(batch);
}

void node_fixture::install_snapshot() {
  const auto reader = local.state.make_snapshot_reader();
  REQUIRE(!reader->read(replica.snapshot(), true));
  responses_.add_events_skipped();
  local.state.load_snapshot(*reader);
  responses_.update_users(local.state.state().users);
  check_shard();
  blocked_.signal_all_keys_ready();
  run_until_idle();
}

void node_fixture::set_leader(bool is_leader) {
  auto status = std::make_shared<resp::node_status>();
  status->request_timeout = request_timeout;
  status->cluster.endpoints = {
      {.id = "1", .is_leader = is_leader, .is_online = true},
      {.id = "2", .is_leader = !is_leader, .was_leader = !is_leader, .is_online = true}};
  resp::response_batch batch;
  batch.status = std::move(status);
  frontend_.on_responses(batch);
  run_until_idle();
}

void node_fixture::advance(std::chrono::milliseconds time) {
  replica.check_transcript("wait " + std::to_string(time.count()));
  local.now.ms += time.count();
  auto events = local.state.advance_time(local.now, local.options);
  responses_.add_events(events);
  now_ = now_ + time;
  frontend_.update_time(to_micros(now_));
  blocked_.handle_timeouts(now_);
  withheld_.time_out(now_ - request_timeout);
  run_until_idle();
}

void node_fixture::step(std::size_t index) {
  REQUIRE(index < in_flight_.size());
  execute_request(index);
  run_until_idle();
}

std::string node_fixture::in_flight() const {
  std::string text;
  for (const auto& [from, database, operation] : in_flight_) {
    const auto key = replication::key_of(from).value();
    text += (text.empty() ? "" : "; ") + std::to_string(key.client) + ": " +
            describe(cluster::store_request{key, database, operation});
  }
  return text;
}

// ---- in place of the router

void node_fixture::on_requests(resp::request_batch batch) {
  blocked_.set_pause(batch.settings.pause);
  local.options.wants_modified_keys = batch.settings.wants_modified_keys;
  const overloaded handle{
      [&](cluster::store_request& request) {
        if (router::blocked_requests::may_block(request))
          blocked_.add(std::move(request), now_);
        else
          in_flight_.push_back(
              {replication::requesters::client{request.key}, request.database, std::move(request.operation)});
      },
      [&](const resp::status_request& request) { responses_.add_status_ready(request.client); },
      [](const resp::trace_request&) {},
      [](const resp::snapshot_request&) {},
      [](const resp::export_request&) {},
      [](const resp::continue_export&) {},
      [&](const resp::read_barrier_request&) { responses_.add_barrier_ended(true); },
      [&](const resp::unblock_request& request) { blocked_.unblock(request.key, request.with_error); },
      [&](const resp::kill_request& request) { responses_.add_error(request.key, "NOTBUSY"); },
      [&](const resp::shard_request& request) {
        shard_requests.push_back(request);
        responses_.add_reply(request.key, cluster::typed_reply::ok());
      },
      [&](const resp::cancel_request& request) {
        blocked_.cancel(request.key);
        withheld_.cancel(request.key.client);
      }};
  for (auto& request : batch.requests)
    std::visit(handle, request);
}

store::result node_fixture::execute(const cluster::operation& op, cluster::database_index database) {
  replica.submit(op, database);
  auto result = local.submit(op, database);
  responses_.update_users(local.state.state().users);
  const auto& settings = local.state.state().settings;
  local.options.notifications = settings->notifications();
  responses_.update_settings(settings);
  check_shard();
  blocked_.on_events(result.events);
  return result;
}

void node_fixture::check_shard() {
  if (std::exchange(shard_, local.state.state().shard) == local.state.state().shard)
    return;
  report_shards();
  withheld_.release();
  blocked_.on_shard_changed(now_);
}

void node_fixture::execute_request(std::size_t index) {
  const auto request = std::move(in_flight_[index]);
  in_flight_.erase(in_flight_.begin() + static_cast<std::ptrdiff_t>(index));
  auto result = execute(request.operation, request.database);
  const auto key = replication::key_of(request.from).value();
  if (std::holds_alternative<replication::requesters::blocked_client>(request.from))
    blocked_.on_result(key, std::move(result), now_);
  else if (actors::withheld_replies::is_misdirected(result))
    withheld_.add(key, std::move(result), now_);
  else
    responses_.add_result(key, std::move(result));
}

void node_fixture::run_until_idle() {
  do {
    if (!is_holding_ && !in_flight_.empty())
      execute_request(0);
    auto batch = responses_.take();
    batch.is_out_of_memory = store::exceeds_maxmemory(local.state.state());
    responses_.return_credit();
    frontend_.on_responses(batch);
    frontend_.flush();
    for (auto& attempt : blocked_.take_attempts())
      in_flight_.push_back(std::move(attempt));
  } while (!responses_.is_empty() || (!is_holding_ && !in_flight_.empty()));
}

} // namespace troupe::test
