#include "testkit/cluster/drills/runner.hpp"

#include <algorithm>
#include <cctype>

namespace troupe::testkit::drills {

namespace {

/// A candidate may lose two rounds while it learns of higher terms.
constexpr int max_campaigns = 3;
/// How long `put` and `get` wait for a reply. That allows for several elections.
constexpr std::chrono::seconds reply_timeout{10};
/// The client id used by `propose`.
constexpr replica_id anonymous_client{first_client.value + 0x1000};
/// Drill clients neither retry nor follow redirects.
constexpr retry_policy single_attempt{.retry_after = duration::zero(), .max_attempts = 1};

} // namespace

std::string format_id(replica_id id) { return is_client(id) ? "client" : std::to_string(number_of(id)); }

std::string renumber_ids(const std::string& text, std::size_t replicas) {
  const auto is_in_word = [&](std::size_t position) {
    return position < text.size() && std::isalnum(static_cast<unsigned char>(text[position])) != 0;
  };
  std::string out;
  for (std::size_t position = 0; position < text.size();) {
    auto end = position;
    while (is_in_word(end))
      ++end;
    const auto word = text.substr(position, std::max<std::size_t>(end - position, 1));
    const auto id = parse_replica_id(word); // other numbers have no leading zeros
    out += id && id->value < replicas ? std::to_string(number_of(*id)) : word;
    position += word.size();
  }
  return out;
}

runner::runner(const parsed_drill& parsed, run_options options)
    : drill_(parsed), options_(std::move(options)),
      cluster_(make_cluster_setup(parsed.setup, clients_, options_.recorder)) {
  for (auto self : cluster_.ids()) {
    codecs_.emplace_back(cluster_.directory_of(self), json::limits{});
    sim_.trace().event("name", to_string(self), format_id(self));
  }
  cluster_.network().hold(true, false);
  sim_.on_delivery_status(std::bind_front(&runner::on_message, this));
  sim_.on_log([this](replica_id id, actors::log_level, const std::string& text) {
    this->log_event(fmt::format("{}: {}", format_id(id), renumber_ids(text, cluster_.ids().size())));
  });
  sim_.on_step(std::bind_front(&runner::on_step, this));
  for (const auto& entry : parsed.setup.entries)
    last_request_[entry.client] =
        cluster_.register_request(entry.write, clients_.id_of(entry.client), single_attempt);
  for (const auto& request : cluster_.requests())
    logged_mids_.insert(request.mid);
  narrate_processes();
}

runner::~runner() {
  if (sim_.trace().recorder())
    sim_.trace().recorder()->end(cluster_.now());
}

void runner::log_event(const std::string& text) const {
  if (options_.logger)
    options_.logger(fmt::format("{:12.6f} s  {}", in_seconds(cluster_.now().since_start), text));
}

void runner::on_step(replica_id id, const raft::effects& effects) {
  for (const auto& made : effects.decisions) {
    decisions_.emplace(id, made.what, made.why.kind);
    if (options_.logger)
      log_event(trace::describe(made, id, format_id));
  }
  if (effects.input_error)
    rejections_[id] = renumber_ids(*effects.input_error, cluster_.ids().size());
  if (options_.narrator)
    narrate_step(id, effects);
}

std::optional<failure> runner::run_drill() {
  for (const auto& stmt : drill_.statements) {
    if (auto error = run_statement(stmt))
      return error;
    if (auto error = find_violation(stmt))
      return error;
  }
  return verify_final_state();
}

std::optional<failure> runner::run_statement(const statement& stmt) {
  const auto label = fmt::format("{}: {}", stmt.line, stmt.text);
  if (options_.logger)
    options_.logger(label);
  sim_.trace().note("statement", label);
  current_ = {&stmt, 0, cluster_.steps(), false};
  const bool is_action = !stmt.text.starts_with("expect");
  if (is_action) {
    rejections_.clear();
    decisions_.clear();
  }
  try {
    std::visit([this](const auto& step) { execute(step); }, resolve_leader(stmt));
  } catch (const rounds_exhausted&) {
    log_event("the rest of the statement is left out");
  } catch (mismatch& error) {
    return make_failure(stmt, std::move(error));
  } catch (const usage_error& error) {
    return make_failure(stmt, {"a valid statement", error.what()});
  } catch (const parse_error& error) {
    return make_failure(stmt, {"a valid statement", error.what()});
  }
  current_ = {};
  narrate_processes();
  if (is_action)
    report_moment({.line = stmt.line});
  return std::nullopt;
}

action runner::resolve_leader(const statement& stmt) const {
  if (!stmt.names_leader)
    return stmt.action;
  const auto leader = cluster_.leader();
  if (!leader)
    fail("a leader", "no leader; \"run 5 s\" lets a majority elect one");
  return with_leader(stmt, cluster_.ids().size(), *leader);
}

void runner::run_until(instant deadline, const std::function<bool()>& is_done) {
  cluster_.run_until(
      [&] {
        if (cluster_.steps() > options_.max_steps)
          fail(fmt::format("at most {} steps of Raft", options_.max_steps),
               "more; \"troupe-sim drill\" runs longer drills");
        narrate_processes();
        if (is_done && is_done())
          return true;
        const auto next = sim_.loop().next_event_time();
        if (next > cluster_.now() && next <= deadline)
          end_round(has_unshown_event_);
        return false;
      },
      deadline);
}

void runner::require_running(replica_id id) const {
  if (!cluster_.running(id))
    fail(fmt::format("replica {} is running", number_of(id)), "it is down");
}

// ---- elections

void runner::jump_clock(replica_id id, duration amount, std::string reason) {
  narrate({.text = fmt::format("The clock of {} jumps {} ms ahead", number_of(id),
                               amount / std::chrono::milliseconds(1)),
           .reason = std::move(reason),
           .is_detail = true,
           .is_routine = true});
  cluster_.advance_clock(id, amount);
}

/// Advances the replica's clock to its election timeout. A candidate's next deadline may be only a
/// retransmission, so its clock advances by a full timeout.
void runner::fire_election_timeout(replica_id id) {
  require_running(id);
  const auto& core = cluster_.core(id);
  const auto local_now = sim_.at(id).clock.to_local(cluster_.now());
  if (core.role() == raft::role_kind::leader)
    fail(fmt::format("replica {} is not the leader", number_of(id)), "it is the leader");
  auto jump = std::max(core.next_deadline() - local_now, duration::zero());
  if (core.role() != raft::role_kind::follower)
    jump = std::max(jump, core.settings().election_timeout_max);
  jump_clock(id, jump, "that ends its election timeout (section 5.2)");
  run_until_idle();
}

/// Advances the replica's clock past leader stickiness, but not to its election timeout.
void runner::expire_stickiness(replica_id id) {
  if (!cluster_.running(id) || cluster_.core(id).role() == raft::role_kind::leader)
    return;
  const auto& core = cluster_.core(id);
  const auto sticky_until = core.last_leader_contact() + core.settings().election_timeout_min;
  const auto local_now = sim_.at(id).clock.to_local(cluster_.now());
  if (sticky_until > local_now)
    jump_clock(id, sticky_until - local_now,
               "after that long without a leader, it is free to vote (thesis 4.2.3)");
  run_until_idle();
}

void runner::execute(const fire_timeout& step) {
  for (auto id : step.replicas)
    fire_election_timeout(id);
}

void runner::execute(const campaign& step) {
  for (auto id : all_but(cluster_.ids(), step.replica))
    expire_stickiness(id);
  fire_election_timeout(step.replica);
}

void runner::execute(const elect& step) {
  message_filter requests;
  for (std::size_t i = 0; i < message_types().size(); ++i)
    if (message_types()[i].contains("vote"))
      requests.types.push_back(i);
  auto votes = requests;
  requests.from = votes.to = {step.replica};
  requests.to = votes.from = step.voters;
  const auto is_leader = [&] {
    return cluster_.running(step.replica) && cluster_.core(step.replica).role() == raft::role_kind::leader;
  };
  for (int i = 0; i < max_campaigns && !is_leader(); ++i) {
    execute(campaign{step.replica});
    // One round trip for the pre-vote and one for the vote.
    for (int round = 0; round < 2; ++round) {
      deliver_until_quiescent(requests, false);
      deliver_until_quiescent(votes, false);
    }
  }
  require_running(step.replica);
  if (!is_leader())
    fail(fmt::format("replica {} is the leader", number_of(step.replica)),
         fmt::format("it is {} in term {}", value_of(property::role, step.replica),
                     value_of(property::term, step.replica)));
}

// ---- processes, links and time

void runner::execute(const change_process& step) {
  for (auto id : step.replicas)
    switch (step.what) {
    case process_change::crash:
      require_running(id);
      cluster_.crash(id);
      log_event(fmt::format("{}: crashed", format_id(id)));
      break;
    case process_change::restart:
      if (cluster_.running(id))
        fail(fmt::format("replica {} is down", number_of(id)), "it is running");
      cluster_.start(id);
      break;
    case process_change::pause:
      require_running(id);
      cluster_.pause(id);
      break;
    case process_change::resume:
      cluster_.resume(id);
      break;
    case process_change::wipe:
      if (cluster_.running(id))
        fail(fmt::format("replica {} is down", number_of(id)), "it is running");
      cluster_.wipe(id);
      wiped_.insert(id);
      narrate(
          {.text = fmt::format("{} loses its disk", number_of(id)),
           .reason =
               "its term, its vote and its log are gone, which Raft assumes never to happen (section 2)"});
      break;
    }
  run_until_idle();
}

void runner::change_links(const cut& links, void (network_links::*change)(replica_id, replica_id)) {
  auto& network = cluster_.network();
  network.change_at_once([&] {
    for (auto from : links.from)
      for (auto to : links.to) {
        (network.*change)(from, to);
        if (links.both_ways)
          (network.*change)(to, from);
      }
  });
}

void runner::execute(const cut& step) { change_links(step, &network_links::cut_one_way); }

void runner::execute(const heal& step) {
  step.links ? change_links(*step.links, &network_links::heal_one_way) : cluster_.heal();
}

void runner::execute(const transfer& step) {
  require_running(step.from);
  sim_.try_transfer_leadership(step.from, step.to);
  run_until_idle();
}

void runner::execute(const change_members& step) {
  require_running(step.at);
  sim_.try_reconfigure(step.at,
                       with_role(cluster_.core(step.at).active_configuration(), step.replicas, step.role));
  run_until_idle();
}

void runner::execute(const slow_storage& step) {
  for (auto id : step.replicas)
    cluster_.set_storage_latency(id, step.time);
  run_until_idle();
}

void runner::execute(const fail_storage& step) {
  for (auto id : step.replicas) {
    require_running(id);
    cluster_.fail_write(id, 1);
  }
}

void runner::execute(const wait& step) { run_until(cluster_.now() + step.time); }

/// A message stays among the held ones until it arrives, so the statement can end after any round.
void runner::run_with_deliveries(const std::function<void()>& work) {
  current_.delivers = true;
  for (auto number : find({}, true))
    schedule_arrival(number);
  work();
  current_.delivers = false;
  // Let scheduled deliveries complete. Responses to them stay in flight.
  run_until(cluster_.now() + link_delay);
}

/// The message stays in flight if the current statement ends before its arrival.
void runner::schedule_arrival(std::uint64_t number) {
  cluster_.schedule_at(cluster_.now() + link_delay, [this, number, line = current_.stmt->line] {
    if (current_.stmt && current_.stmt->line == line)
      cluster_.deliver(take(number), cluster_.now());
  });
}

void runner::execute(const run& step) {
  run_with_deliveries([&] { run_until(cluster_.now() + step.time); });
}

void runner::execute(const next_events& step) {
  for (std::uint64_t i = 0; i < step.count; ++i) {
    if (i > 0)
      report_moment({current_.stmt->line, false, fmt::format("step {}", i)});
    const auto& held = sim_.network().held_view();
    const auto oldest =
        std::ranges::find_if(held, [this](const auto& message) { return is_reachable(message); });
    if (oldest != held.end()) {
      const auto number = oldest->number;
      run_until(cluster_.now() + link_delay);
      deliver_message(take(number));
      continue;
    }
    for (const auto before = cluster_.steps(); cluster_.steps() == before;
         run_until(sim_.loop().next_event_time()))
      if (sim_.loop().next_event_time() == never)
        fail("a message or a timer", "nothing more can happen");
  }
}

void runner::execute(const advance& step) {
  for (auto id : step.replicas)
    cluster_.advance_clock(id, step.time);
  run_until_idle();
}

// ---- clients

void runner::execute(const send_request& step) {
  last_request_[step.client] =
      cluster_.submit(step.command, clients_.id_of(step.client), step.at, single_attempt);
  run_until_idle();
}

/// The client sends the request once to each new leader.
void runner::execute(const await_request& step) {
  const auto number = last_request_[await_request::client] =
      cluster_.register_request(step.command, clients_.id_of(await_request::client), single_attempt);
  const auto& request = cluster_.request(number);
  const auto deadline = cluster_.now() + reply_timeout;
  term_number asked_term;
  run_with_deliveries([&] {
    if (step.at && step.at != cluster_.leader()) {
      cluster_.resend(number, *step.at);
      run_until(cluster_.now() + reply_timeout / 5, [&] { return !replies_[request.mid].empty(); });
    }
    run_until(deadline, [&] {
      if (const auto leader = cluster_.leader();
          !request.replied_at && leader && cluster_.core(*leader).term() > asked_term) {
        asked_term = cluster_.core(*leader).term();
        cluster_.resend(number, *leader);
      }
      return request.replied_at.has_value();
    });
  });
  if (!request.replied_at)
    narrate({.text = fmt::format("{}: no reply within {} s", describe_command(request.command),
                                 reply_timeout.count()),
             .reason = "a request needs a leader that reaches a majority (section 2)"});
}

void runner::execute(const retry_request& step) {
  cluster_.resend(last_request_.at(step.client), step.at);
  run_until_idle();
}

void runner::execute(const propose& step) {
  require_running(step.at);
  for (std::uint64_t i = 0; i < step.count; ++i) {
    const auto request_no = cluster_.requests().size();
    cluster_.submit({"SET", "proposal", std::to_string(request_no)}, anonymous_client, step.at,
                    single_attempt);
    run_until_idle();
  }
}

} // namespace troupe::testkit::drills
