#include "app/replica/arguments.hpp"

#include "app/command_line.hpp"
#include "app/replication_option.hpp"
#include "protocol/quote_syntax.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <random>

namespace troupe::app {

namespace {

struct timing {
  std::uint32_t election_timeout_min_ms = 0;
  std::uint32_t election_timeout_max_ms = 0;
  std::uint32_t heartbeat_ms = 0;
  std::uint32_t lease_ms = 0;
  std::uint32_t retry_ms = 0;
  std::uint32_t commit_notice_ms = 0;
};

std::uint32_t to_ms(duration time) {
  return static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

timing timing_of(const raft::options& options) {
  return {to_ms(options.election_timeout_min),
          to_ms(options.election_timeout_max),
          to_ms(options.heartbeat_interval),
          to_ms(options.lease),
          to_ms(options.retry_min),
          to_ms(options.commit_notice_delay)};
}

void apply(const timing& timeouts, raft::options& options) {
  using std::chrono::milliseconds;
  options.election_timeout_min = milliseconds(timeouts.election_timeout_min_ms);
  options.election_timeout_max = milliseconds(timeouts.election_timeout_max_ms);
  options.heartbeat_interval = milliseconds(timeouts.heartbeat_ms);
  options.lease = milliseconds(timeouts.lease_ms);
  options.retry_min = milliseconds(timeouts.retry_ms);
  options.commit_notice_delay = milliseconds(timeouts.commit_notice_ms);
}

bool is_id(const std::string& text) { return parse_replica_id(text).has_value(); }

bool is_socket(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_socket(path, error);
}

/// Distinguishes the two command-line forms: four digits can be a port or an id.
bool starts_with_port(const std::vector<std::string>& args, const std::string& transport) {
  if (!transport.empty())
    return transport == "datagram";
  return !is_id(args[0]) || (args.size() > 1 && is_id(args[1]) && !is_socket(args[0]));
}

std::uint16_t parse_port(const std::string& text) {
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  // A leading zero indicates a replica id whose socket is missing, not a port.
  if (error == std::errc{} && end == text.data() + text.size() && !text.starts_with('0'))
    return port;
  if (is_id(text))
    throw std::invalid_argument(fmt::format("\"{}\" is neither a socket in this directory nor a port", text));
  throw std::invalid_argument(fmt::format("invalid port \"{}\": expected a number from 1 to 65535", text));
}

std::variant<datagram_port, unix_path> parse_simulator_address(std::vector<std::string>& args,
                                                               const std::string& transport) {
  if (!starts_with_port(args, transport)) {
    return unix_path{args[0], json::parse_transport(transport)};
  }
  const auto port = parse_port(args[0]);
  args.erase(args.begin());
  if (args.empty())
    throw std::invalid_argument("missing replica id");
  return datagram_port{port};
}

/// The command line that reproduces this run: always with --seed, and without --trace.
std::string replay_command(int argc, char** argv, const raft::options& options) {
  std::string text = "troupe-replica";
  bool has_seed = false;
  for (int i = 1; i < argc; ++i) {
    const std::string_view arg = argv[i];
    has_seed = has_seed || arg.starts_with("--seed");
    if (arg == "--trace")
      ++i;
    else if (!arg.starts_with("--trace="))
      text += fmt::format(" {}", shell_word(arg));
  }
  if (text.find(" --replication") == text.npos)
    text += replication_argument(options.replication);
  return has_seed ? text : fmt::format("{} --seed {}", text, options.seed);
}

} // namespace

std::optional<replica_arguments> parse_arguments(int argc, char** argv) {
  raft::options raft;
  actors::router_options router{.reply_overflow_bytes = 0}; // the course's retries have new MIDs
  raft.seed = std::random_device{}();
  auto timeouts = timing_of(raft);
  std::vector<std::string> args;
  std::string transport;
  std::string level = "info";
  std::size_t threads = 0;
  std::string data_dir;
  std::string trace;
  std::size_t trace_memory_mib = 2;

  app::command_line app(
      "A Raft replica for the course simulators: a drop-in for 3700kvstore and 4730kvstore.\n"
      "  troupe-replica [options] <port> <id> <peer>...   sends UDP datagrams to 127.0.0.1:<port>\n"
      "  troupe-replica [options] <id> <peer>...          connects to the Unix socket <id> in this "
      "directory\n",
      "troupe-replica");
  app.add_option("arguments", args, "the simulator's port (UDP only), this replica's id, and its peers' ids");
  app.add_option("--transport", transport, "datagram, stream or seqpacket (default: auto-detect)")
      ->transform(CLI::IsMember(json::transport_names, CLI::ignore_case));
  app.add_option("--election-timeout-min", timeouts.election_timeout_min_ms,
                 "minimum election timeout, ms; must be the same for all replicas")
      ->capture_default_str();
  app.add_option("--election-timeout-max", timeouts.election_timeout_max_ms, "maximum election timeout, ms")
      ->capture_default_str();
  app.add_option("--heartbeat", timeouts.heartbeat_ms, "heartbeat interval, ms")->capture_default_str();
  app.add_option("--lease", timeouts.lease_ms,
                 "leader lease for local reads, ms; 0: confirm each batch of reads with a quorum")
      ->capture_default_str();
  app.add_option("--retry", timeouts.retry_ms, "minimum retransmission timeout, ms")->capture_default_str();
  app.add_option("--commit-notice", timeouts.commit_notice_ms,
                 "idle time before the leader sends its commit index to followers, ms; 0: never")
      ->capture_default_str();
  app.add_option("--window", raft.max_inflight_messages, "maximum in-flight messages per follower")
      ->capture_default_str();
  app.add_option("--max-parked", router.max_parked, "maximum requests waiting for a leader")
      ->capture_default_str();
  app.add_option("--snapshot-after", router.snapshot_after_bytes,
                 "take a snapshot and compact the log after this many bytes of entries; 0: never")
      ->capture_default_str();
  app.add_option("--seed", raft.seed, "random seed (default: random)");
  app.add_option("--threads", threads, "size of CAF's thread pool; 0: single-threaded event loop")
      ->capture_default_str()
      ->check(CLI::Range(0, 256));
  app.add_option("--data", data_dir,
                 "data directory to create or reopen; without it, the log and votes are lost on exit, and "
                 "the replica cannot return to a simulator that is still running")
      ->envname("TROUPE_DATA");
  app.add_option("--trace", trace,
                 "trace every actor message to this file, or to FILE.2 and so on if it exists. With "
                 "TROUPE_TRACE=PREFIX in the environment, the default is PREFIX.ID");
  add_replication_option(app, raft.replication);
  app.add_option("--trace-memory", trace_memory_mib,
                 "size of the in-memory trace buffer, MiB; dumped to TMPDIR on SIGUSR1 or an invariant "
                 "violation; 0: disabled")
      ->capture_default_str()
      ->check(CLI::Range(0, 1024));
  app.add_option("--log-level", level, "error, warning, info or debug")
      ->capture_default_str()
      ->transform(CLI::IsMember({"error", "warning", "info", "debug"}, CLI::ignore_case));

  if (!parse_command_line(app, argc, argv))
    return std::nullopt;
  // Do not silently fall back to memory when the user intended durability.
  if (const char* from_env = std::getenv("TROUPE_DATA"); from_env && *from_env == '\0' && data_dir.empty())
    throw std::invalid_argument("TROUPE_DATA is empty: set it to a directory, or unset it");
  // A course's simulator passes no options, and gives all replicas the same environment.
  const char* const prefix = trace.empty() ? std::getenv("TROUPE_TRACE") : nullptr;
  if (prefix)
    trace = prefix;
  if (trace == "-")
    throw std::invalid_argument("--trace requires a file, not standard output");
  if (args.empty())
    throw std::invalid_argument("missing arguments: [<port>] <id> <peer>... (see --help)");
  auto simulator = parse_simulator_address(args, transport);
  apply(timeouts, raft);
  if (const auto valid = validate_options(raft); !valid)
    throw std::invalid_argument(valid.error());
  auto directory = json::directory(args[0], {args.begin() + 1, args.end()});
  if (prefix && !trace.empty())
    trace += '.' + to_string(directory.self());
  const std::map<std::string, actors::log_level> levels{{"error", actors::log_level::error},
                                                        {"warning", actors::log_level::warning},
                                                        {"info", actors::log_level::info},
                                                        {"debug", actors::log_level::debug}};
  return replica_arguments{std::move(simulator),
                           std::move(directory),
                           raft,
                           router,
                           levels.at(level),
                           data_dir,
                           trace,
                           trace_memory_mib,
                           replay_command(argc, argv, raft),
                           threads};
}

} // namespace troupe::app
