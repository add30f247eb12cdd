#include "server/sim/server_cluster.hpp"
#include "server/sim/wire.hpp"
#include "test/support/random_calls.hpp"

namespace troupe::test::server_misuse_test {

namespace {

class server_caller : public random_caller {
 public:
  explicit server_caller(std::uint64_t seed) : random_caller(seed), cluster_(random_options()) {
    if (!is_odd())
      cluster_.elect(std::chrono::seconds(5));
    add_time_and_clients(cluster_);
    add_faults(cluster_);
    add_reconfigurations(cluster_.internals());
    add_links(cluster_.network());
    add_internals(cluster_.internals());
    add_sockets(cluster_.sockets());
    TROUPE_RANDOM_CALL(cluster_, execute, redis_command(), id(), span());
    TROUPE_RANDOM_CALL(cluster_, reset_peer_connections, id());
    TROUPE_RANDOM_CALL(cluster_, reset_peer_connection, id(), id());
    TROUPE_RANDOM_CALL(cluster_, silence_peer_connection, id(), id());
    for (int weight = 0; weight < 3; ++weight) { // the second succeeds only soon after the first
      TROUPE_RANDOM_CALL(cluster_, shut_down, id());
      TROUPE_RANDOM_CALL(cluster_, zero_log_tail, id());
    }
    TROUPE_RANDOM_CALL(cluster_, power_off, id());
    TROUPE_RANDOM_CALL(cluster_, unmount, id());
    TROUPE_RANDOM_CALL(cluster_, remount, id());
    TROUPE_RANDOM_CALL(cluster_, copy_node, cluster_, id());
    TROUPE_RANDOM_CALL(cluster_, grow, );
    TROUPE_RANDOM_CALL(cluster_, set_memory_level, id(), static_cast<store::memory_level>(number() - 1));
    TROUPE_RANDOM_CALL(cluster_, set_name, id(), text());
    TROUPE_RANDOM_CALL(cluster_, set_version, id(), static_cast<std::uint32_t>(number()));
    TROUPE_RANDOM_CALL(cluster_, name_of, id());
    TROUPE_RANDOM_CALL(cluster_, version_of, id());
    TROUPE_RANDOM_CALL(cluster_, was_removed, id());
    TROUPE_RANDOM_CALL(cluster_, may_have_skipped, id(), {number()});
    TROUPE_RANDOM_CALL(cluster_, synced_index, id());
    TROUPE_RANDOM_CALL(cluster_, has_full_membership, );
    TROUPE_RANDOM_CALL(cluster_, restore_disk, id(), copy_);
    add("copy_disk", [&] { copy_ = cluster_.copy_disk(id()); });
  }
  std::string finish() { return final_state(cluster_); }

 private:
  void add_sockets(testkit::virtual_sockets& sockets) {
    add("connect", [&] { client_ = sockets.connect(id(), is_odd() ? text() : "10.0.1.1"); });
    TROUPE_RANDOM_CALL(sockets, send, client_, is_odd() ? text() : testkit::wire::encode(redis_command()));
    TROUPE_RANDOM_CALL(sockets, receive, client_);
    TROUPE_RANDOM_CALL(sockets, is_connected, client_);
    TROUPE_RANDOM_CALL(sockets, on_readable, client_, callback());
    TROUPE_RANDOM_CALL(sockets, disconnect, client_);
    TROUPE_RANDOM_CALL(sockets, disconnect_unnoticed, client_, span());
  }

  command redis_command() {
    return one_of<command>({any_command(),
                            any_command(),
                            {"BLPOP", "list", "0"},
                            {"SHUTDOWN"},
                            {"TROUPE", "REMOVE", "server-1"},
                            {"EVAL", "for i = 1, 1e5 do end", "0"}});
  }

  testkit::server_cluster_options random_options() {
    auto options = common_options<testkit::server_cluster_options>();
    auto& server = options.server;
    server.origin = static_cast<testkit::cluster_origin>(number() - 1);
    server.scripts_take_time = is_odd();
    vary(server.version, static_cast<std::uint32_t>(number()));
    vary(server.listed_nodes, number());
    vary(server.topology, static_cast<resp::topology>(number()));
    vary(server.read_consistency, static_cast<store::read_consistency>(number()));
    vary(server.memory_faults, {span(), span()});
    vary(server.checksum_interval, span());
    vary(server.founding_delay, span());
    for (auto* const time : {&server.timeouts.election, &server.timeouts.heartbeat, &server.timeouts.request,
                             &server.wall_clock_offset})
      vary(*time, std::chrono::duration_cast<milliseconds>(span()));
    for (auto* const size :
         {&server.max_memory, &server.max_request_memory, &server.node_memory, &server.min_view_allowance,
          &server.snapshot_after_bytes, &server.snapshot_chunk_bytes, &server.max_client_reply_batch_bytes,
          &server.response_window_bytes, &server.commit_window_bytes, &server.max_chunk_bytes,
          &server.max_append_bytes, &server.max_script_time_ms, &server.busy_threshold_ms})
      vary_size(*size);
    return options;
  }

  testkit::server_cluster cluster_;
  testkit::disk_copy copy_ = std::make_shared<testkit::virtual_disk>(rng_);
  testkit::client_id client_{};
};

} // namespace

TEST_CASE("misuse: random calls to servers neither crash nor hang, and a refused one has no effect") {
  random_caller::check_seeds<server_caller>(300);
}

} // namespace troupe::test::server_misuse_test
