#include "server/disk/lifecycle.hpp"

#include "actors/node/directory/founding.hpp"
#include "protocol/quote_syntax.hpp"
#include "server/disk/backup_manifest.hpp"
#include "server/disk/data_version.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::disk {

using namespace std::chrono_literals;

namespace {

/// Exists until the directory has an id, so while it exists, Raft has never used the directory.
constexpr auto bootstrap_file = cluster::bootstrap_state::type_name;
/// Empty; exists until the node's `forming_gate` has opened.
constexpr auto lone_file = "lone";

void create_empty_file(file_system& files, const std::string& name) {
  files.create(name, 0);
  files.sync(name);
  files.sync_directory();
}

std::optional<cluster::bootstrap_state> read_bootstrap_state(file_system& files) {
  try {
    return read_metadata<cluster::bootstrap_state>(files);
  } catch (const log_damaged& damage) {
    throw start_refused(damage.evidence() + ". This node has no data yet: empty the directory");
  }
}

bool is_empty_directory(file_system& files) {
  const auto unfinished = std::string(bootstrap_file) + std::string(temporary_suffix);
  return std::ranges::all_of(files.list(), [&](const auto& name) { return name == unfinished; });
}

/// Completes the log of an interrupted attempt.
void write_founding_log(disk_log& log, const std::vector<cluster::initial_member>& founders) {
  auto write = cluster::founding_log(founders);
  const auto stored = log.take_recovered_state().entries.size();
  std::erase_if(write.entries, [&](const auto& entry) { return entry->index.value <= stored; });
  log.apply(std::move(write));
  if (log.has_batch())
    log.write_batch(log.take_batch());
}

std::string directory_of(const file_system& files) {
  auto path = files.path_of("");
  if (path.size() > 1 && path.ends_with('/'))
    path.pop_back();
  return path;
}

std::string forced_recovery_hint(const file_system& files) {
  return fmt::format("`troupe-admin backup --force {} NEW_DIR` recovers what is readable, and may lose "
                     "acknowledged writes",
                     shell_word(directory_of(files)));
}

/// Without its list, a member that later lost its disk would come back as a second cluster.
[[noreturn]] void refuse_member_without_list(const file_system& files) {
  throw start_refused(fmt::format(
      "{0} belongs to a cluster of several nodes: give --initial-cluster, with their names and peer "
      "addresses. "
      "To run a separate copy of its data, run `troupe-admin backup {0} BACKUP`, and restore that backup",
      shell_word(directory_of(files))));
}

void refuse_outdated_data(file_system& files) {
  if (const auto version = find_outdated_version(files))
    throw start_refused(fmt::format("{}: {}", directory_of(files), cluster::outdated_data_error(*version)));
}

/// Returns nothing if the identity file and its copy are both damaged.
std::optional<bool> knows_peers(file_system& files) {
  try {
    return has_peers(files, salvage_identity(files));
  } catch (const log_damaged&) {
    return std::nullopt;
  }
}

} // namespace

std::string describe_damage(file_system& files, const log_damaged& damage) {
  const auto is_member = knows_peers(files);
  if (is_member == true)
    return damage.evidence() + ". Start this node again with its usual options: it then copies the data from "
                               "the others, once a majority of intact nodes is running";
  return fmt::format(
      "{}. {}: restore a backup. Otherwise {}", damage.evidence(),
      is_member == false
          ? "This node knows no peer to recover from"
          : "If a majority of its cluster is intact, start this node with an empty directory. If not",
      forced_recovery_hint(files));
}

void refuse_backup(file_system& files) {
  if (file_exists(files, "shard-0") && !file_exists(files, identity_name))
    throw start_refused(fmt::format("{0} has a directory for each shard. If they are backups, first run "
                                    "`troupe-admin restore {0} DIR`. Start a node on each restored shard-N",
                                    shell_word(directory_of(files))));
  if (file_exists(files, restored_file) || !read_manifest(files))
    return;
  refuse_outdated_data(files); // `restore` would refuse it too
  throw start_refused(fmt::format("{0} is a backup, and a server would consume it. Run `troupe-admin restore "
                                  "{0} DATA_DIR`, and start the server with --data DATA_DIR",
                                  shell_word(directory_of(files))));
}

original_found::original_found(const std::string& directory, const std::string& address)
    : start_refused(fmt::format(
          "{0} is a copy of the directory of a node that is still running{1}. To make a staging cluster, run "
          "`troupe-admin backup {0} BACKUP`, restore that on one node, and start the others with empty "
          "directories. To move the node instead, stop it first, and then copy its directory again",
          shell_word(directory), address.empty() ? "" : " at " + address)) {}

// ---- serving

serving_node::serving_node(log_identity identity, cluster::forming_gate gate, bool is_new)
    : identity_(std::move(identity)), gate_(std::move(gate)), is_new_(is_new),
      has_gate_files_(gate_.is_restored || !gate_.unseen.empty()) {}

void serving_node::record_open_gate(file_system& files) {
  has_gate_files_ = false;
  if (gate_.is_restored)
    files.remove(restored_file);
  if (!gate_.unseen.empty())
    files.remove(lone_file);
  files.sync_directory();
}

void serving_node::on_members_changed(file_system& files, std::vector<cluster::peer_info> members) const {
  save_peer_list(files, identity_, std::move(members));
}

void serving_node::on_data_loss(file_system& files, replica_id member, const std::string& evidence) const {
  write_metadata(files, rejoin_marker{{member, identity_.cluster, identity_.cluster_name}, evidence});
}

// ---- opening the directory

lifecycle::lifecycle(file_system& files, lifecycle_options options, instant now, logger log)
    : files_(files), options_(std::move(options)), log_(std::move(log)), started_at_(now), logged_at_(now) {
  try {
    open();
  } catch (const log_damaged& damage) {
    on_log_damaged(files_, damage);
    begin_rejoin();
  }
}

void lifecycle::on_log_damaged(file_system& files, const log_damaged& damage) {
  if (!knows_peers(files).value_or(false) || !mark_damaged(files, damage.evidence()))
    throw start_refused(describe_damage(files, damage));
}

void lifecycle::open() {
  if (file_exists(files_, actors::node_file::type_name))
    throw start_refused(directory_of(files_) +
                        " belongs to a troupe::node of another application, not to a server");
  refuse_backup(files_);
  refuse_outdated_data(files_);
  if (read_manifest(files_))
    adopt_backup();
  const bool has_identity = file_exists(files_, identity_name);
  // A log next to a state without an outcome was put there by the operator.
  if (const auto stored = read_bootstrap_state(files_); stored && (stored->outcome || !has_identity))
    return begin_bootstrap(stored);
  if (is_empty_directory(files_))
    return is_lone() ? create_lone_node() : begin_bootstrap(std::nullopt);
  if (must_rejoin(files_))
    return begin_rejoin();
  if (!has_identity && file_exists(files_, lone_file)) // a crash has interrupted the creation
    return create_lone_node();
  serve(read_identity(files_));
}

/// The list may be out of date, so `cluster_state` checks the name again.
void lifecycle::check_name() const {
  const auto saved = read_peer_list(files_);
  if (saved && saved->self.value.name != options_.name &&
      std::ranges::count(saved->peers, options_.name, &cluster::peer_info::name) > 0)
    throw start_refused(
        fmt::format("the name {} belongs to another member than {} does: start this node with "
                    "its own --name, or with one that no member has",
                    options_.name, directory_of(files_)));
}

/// The cluster gets a new name, so that copies of one backup never belong to the same cluster.
void lifecycle::adopt_backup() {
  auto identity = without_advice([this] { return read_identity(files_); });
  identity.cluster_name = new_cluster_name(files_);
  replace_file(files_, identity_name, format_identity(identity));
  files_.remove(std::string(backup_manifest::type_name));
  files_.sync_directory();
  log_(severity::info,
       "starting a new cluster from a backup; the other nodes must join it with empty directories");
}

/// The driver creates the log, when it opens it.
void lifecycle::create_lone_node() {
  create_empty_file(files_, lone_file);
  const auto self = options_.initial_members.front();
  node_.emplace(log_identity{self, {self}, new_cluster_name(files_)},
                cluster::forming_gate{.listed_members = options_.list.size(), .unseen = other_listed_names()},
                true);
}

void lifecycle::serve(log_identity identity) {
  const bool is_alone = !has_peers(files_, identity);
  const bool was_lone = file_exists(files_, lone_file);
  if (is_lone() && !is_alone)
    refuse_member_without_list(files_);
  check_name();
  if (is_lone() && !was_lone)
    create_empty_file(files_, lone_file);
  cluster::forming_gate gate{options_.list.size(), file_exists(files_, restored_file)};
  if (was_lone)
    gate.unseen = other_listed_names();
  if (is_alone && !gate.unseen.empty()) {
    // The listed nodes would found a cluster without this one.
    if (gate.unseen.size() == options_.list.size())
      throw start_refused(fmt::format("{} belongs to a lone node. To grow it, add its name, {}, to "
                                      "--initial-cluster. To join a cluster instead, empty the directory, "
                                      "which deletes its data",
                                      directory_of(files_), options_.name));
    log_(severity::warning,
         fmt::format("this lone node refuses writes until these nodes have started with empty directories: "
                     "{}. To join an existing cluster instead, stop it and empty {}, which deletes its data",
                     fmt::join(gate.unseen, ", "), directory_of(files_)));
  }
  node_.emplace(std::move(identity), std::move(gate), false);
}

std::vector<std::string> lifecycle::other_listed_names() const {
  std::vector<std::string> names;
  for (const auto& member : options_.list)
    if (member.name != options_.name)
      names.push_back(member.name);
  return names;
}

void lifecycle::on_event(const cluster::link_event& event, cluster::cluster_link& link) const {
  if (const auto* const damaged = std::get_if<cluster::rejoin_requested>(&event); damaged && rejoin_)
    link.respond_to_rejoin(damaged->requester.id, {});
  const auto* const empty = std::get_if<cluster::bootstrap_requested>(&event);
  if (empty && bootstrap_)
    link.respond_to_bootstrap(bootstrap_->respond(empty->request));
  else if (empty && rejoin_)
    link.respond_to_bootstrap({empty->request.directory, empty->request.epoch,
                               cluster::cluster_exists{.cluster = rejoin_->identity.cluster_name,
                                                       .refusal = "that member has lost data"}});
}

// ---- bootstrapping

void lifecycle::begin_bootstrap(const std::optional<cluster::bootstrap_state>& stored) {
  if (is_lone())
    throw start_refused(fmt::format("{} belongs to a node that was waiting for its --initial-cluster and has "
                                    "no data: give that option again, or empty the directory",
                                    directory_of(files_)));
  const auto state = stored.value_or(cluster::bootstrap_state{files_.random_key() | 1U}); // never 0
  // Written again, because the previous process may have stopped before the file's name was durable.
  write_metadata(files_, state);
  bootstrap_.emplace(cluster::bootstrap_options{options_.name, options_.list, options_.version,
                                                options_.initial_members.front()},
                     state, files_.random_key());
  phase_ = phase::bootstrapping;
  if (state.outcome)
    return finish_bootstrap();
  log_(severity::info,
       fmt::format("node {} has no data yet, and looks for its cluster in --initial-cluster", options_.name));
}

std::vector<lifecycle::request> lifecycle::on_tick(instant now) {
  advance_bootstrap(now);
  std::vector<request> due;
  if (phase_ != phase::bootstrapping)
    return due;
  const auto& contacts = bootstrap_->contacts();
  next_request_at_.resize(contacts.size(), now);
  last_request_at_.resize(contacts.size());
  for (std::size_t contact = 0; contact < contacts.size(); ++contact)
    if (next_request_at_[contact] <= now) {
      next_request_at_[contact] = never;
      last_request_at_[contact] = now;
      due.push_back({contact, contacts[contact].member, bootstrap_->request_for(contact)});
    }
  report_wait(now);
  return due;
}

void lifecycle::on_response(std::size_t contact, cluster::bootstrap_response response, instant now) {
  if (phase_ != phase::bootstrapping)
    return;
  // A join takes three requests, and one to a distant member has already taken longer than the interval.
  next_request_at_.at(contact) = last_request_at_.at(contact) + 150ms;
  bootstrap_->on_response(contact, std::move(response));
  advance_bootstrap(now);
}

void lifecycle::on_failure(std::size_t contact, std::string reason, instant now) {
  if (phase_ != phase::bootstrapping)
    return;
  next_request_at_.at(contact) = now + 300ms;
  bootstrap_->on_failure(contact, std::move(reason));
}

void lifecycle::on_member_seen(cluster::listed_member member) {
  if (phase_ == phase::bootstrapping)
    bootstrap_->on_member_seen(std::move(member));
}

void lifecycle::advance_bootstrap(instant now) {
  const bool may_found = now >= started_at_ + options_.founding_delay;
  if (phase_ != phase::bootstrapping || !bootstrap_->advance(may_found))
    return;
  write_metadata(files_, bootstrap_->state());
  if (bootstrap_->state().outcome)
    finish_bootstrap();
}

/// Every step can be repeated after a crash.
void lifecycle::finish_bootstrap() {
  const auto& [name, id, founders] = bootstrap_->state().outcome.value();
  const log_identity identity{id, options_.initial_members, name};
  disk_log log(files_, identity, options_.log);
  if (!founders.empty()) {
    write_founding_log(log, founders);
    std::vector<cluster::peer_info> members;
    members.reserve(founders.size());
    for (const auto& member : founders)
      members.push_back({member.id, member.name, member.address});
    save_peer_list(files_, identity, std::move(members));
  }
  files_.remove(std::string(bootstrap_file));
  files_.sync_directory();
  phase_ = phase::has_new_id;
  log_(severity::info,
       fmt::format("{} cluster {} with id {}", founders.empty() ? "joined" : "founded", name, to_string(id)));
}

bool lifecycle::has_founded() const {
  return phase_ == phase::has_new_id && bootstrap_ && !bootstrap_->state().outcome.value().founders.empty();
}

std::string lifecycle::describe_wait() const {
  return phase_ == phase::bootstrapping ? bootstrap_->describe_wait() : std::string();
}

/// Logs a new reason after a second at most, and repeats an old one twice a minute.
void lifecycle::report_wait(instant now) {
  auto reason = describe_wait();
  if (now < logged_at_ + (reason == logged_wait_ ? 30s : 1s))
    return;
  const auto level = now >= started_at_ + 30s ? severity::warning : severity::info;
  log_(bootstrap_->has_conflict() ? severity::error : level, reason);
  logged_wait_ = std::move(reason);
  logged_at_ = now;
}

// ---- rejoining

void lifecycle::begin_rejoin() {
  if (is_lone())
    refuse_member_without_list(files_);
  check_name();
  rejoin_ = read_metadata<rejoin_marker>(files_);
  if (!rejoin_)
    throw disk_error(files_.path_of(std::string(rejoin_marker::type_name)) + ": has disappeared");
  known_peers_ = {rejoin_->identity, read_peer_list(files_).value_or(peer_list{}).peers};
  phase_ = phase::rejoining;
  if (rejoin_->new_id != no_replica)
    return finish_rejoin();
  log_(severity::warning,
       fmt::format("{} has lost data: {}. It has stopped voting, and rejoins under a new id once a majority "
                   "of intact nodes is running. If that majority is lost for good, keep all directories, and "
                   "recover from the one that has the most. For this one, {}",
                   describe_old_member(), rejoin_->evidence, forced_recovery_hint(files_)));
}

void lifecycle::on_rejoin_response(const cluster::rejoin_response& response) {
  if (phase_ != phase::rejoining)
    return;
  if (response.was_removed)
    throw member_removed(describe_old_member() + " was removed from its cluster: to add it again, start it "
                                                 "with an empty data directory");
  rejoin_->new_id = response.new_id;
  if (response.new_id != no_replica)
    finish_rejoin();
}

void lifecycle::finish_rejoin() {
  complete_rejoin(files_, *rejoin_, options_.log);
  phase_ = phase::has_new_id;
  log_(severity::warning,
       fmt::format("{} rejoined with id {}; its old files are in {}", describe_old_member(),
                   to_string(rejoin_->new_id), files_.path_of(set_aside_directory(rejoin_->identity.self))));
}

std::string lifecycle::describe_old_member() const {
  return fmt::format("node {} (id {})", options_.name, to_string(rejoin_->identity.self));
}

} // namespace troupe::disk
