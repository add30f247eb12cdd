// The events and the blocking status that operations return.

#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test::events {

namespace {

using cluster::blocking_phase;
using store::blocking_status;

struct event_formatter {
  std::string operator()(const store::key_ready& ready) const {
    return fmt::format("ready {}:{}", ready.database, ready.key);
  }
  std::string operator()(const store::all_keys_ready&) const { return "all ready"; }
  std::string operator()(const store::notification& change) const {
    return fmt::format("{:c}{} {}:{}", change.event_class, change.name, change.database, change.key);
  }
  std::string operator()(const store::publication& sent) const {
    return fmt::format("{} {} {}{}", sent.is_sharded ? "spublish" : "publish", sent.channel,
                       sent.message.substr(0, 8),
                       sent.command ? fmt::format(" @{}", sent.command->in_transaction.value_or(0)) : "");
  }
  std::string operator()(const store::messages_dropped&) const { return "dropped"; }
  std::string operator()(const store::key_modified& change) const {
    return (change.is_expiry ? "expired " : "modified ") + change.key;
  }
  std::string operator()(const store::all_keys_modified&) const { return "all modified"; }
  std::string operator()(const store::command_executed& executed) const {
    return to_string(executed.command);
  }
  std::string operator()(const store::commands_omitted&) const { return "omitted"; }
  std::string operator()(const store::elements_returned&) const { return "returned"; }
  std::string operator()(const store::elements_discarded& lost) const { return "discarded " + lost.key; }
};

std::string format_events(const std::vector<store::event>& list) {
  std::vector<std::string> lines;
  for (const auto& event : list)
    lines.push_back(std::visit(event_formatter{}, event));
  return fmt::format("{}", fmt::join(lines, ", "));
}

struct event_fixture : keyspace_fixture {
  std::string events_of(const cluster::operation& op, cluster::database_index database = 0) {
    return format_events(submit(op, database).events);
  }
  std::string events_of(std::string_view line) { return events_of(cluster::run_command{to_command(line)}); }
  store::result attempt(blocking_phase phase, std::string_view line) {
    return submit(cluster::run_command{to_command(line), phase});
  }
};

} // namespace

TEST_SUITE_BEGIN("events");

TEST_CASE_FIXTURE(event_fixture, "only the requested kinds of events are collected") {
  CHECK(events_of("RPUSH l a") == "");
  CHECK(events_of("FLUSHALL") == "");
  options = {.wants_key_ready = true};
  CHECK(events_of(cluster::run_command{{"RPUSH", "l", "a"}}, 3) == "ready 3:l");
  CHECK(events_of("SWAPDB 0 3") == "all ready");
  CHECK(events_of("LPOP l") == "ready 0:l");
  CHECK(events_of("FLUSHALL") == "all ready");
  options = {.notifications = store::all_event_classes};
  CHECK(events_of("SET k v PX 5") == "nnew 0:k, $set 0:k, gexpire 0:k");
  CHECK(events_of("GET k") == "");
  CHECK(events_of("SET k v PXAT 1") == "gdel 0:k");
}

TEST_CASE_FIXTURE(event_fixture, "the events of a move or a replacement come in the order of Valkey") {
  run("SADD a x y");
  options = {.notifications = store::all_event_classes};
  CHECK(events_of("SMOVE a b x") == "ssrem 0:a, nnew 0:b, ssadd 0:b");
  CHECK(events_of("SMOVE a b y") == "ssrem 0:a, gdel 0:a, ssadd 0:b");
  CHECK(events_of("COPY b a") == "nnew 0:a, gcopy_to 0:a");
  CHECK(events_of("COPY b a REPLACE") == "nnew 0:a, gcopy_to 0:a");
  CHECK(events_of("RENAME a b") == "nnew 0:b, grename_from 0:a, grename_to 0:b");
  CHECK(events_of("MOVE b 1") == "nnew 1:b, gmove_from 0:b, gmove_to 1:b");
}

TEST_CASE_FIXTURE(event_fixture, "the events of BITFIELD and GETEX tell what has changed") {
  options = {.notifications = store::all_event_classes};
  CHECK(events_of("BITFIELD k SET u8 0 0") == "nnew 0:k, $setbit 0:k");
  CHECK(events_of("BITFIELD k SET u8 0 0") == "");
  CHECK(events_of("GETEX k PXAT 1") == "gdel 0:k");
}

TEST_CASE_FIXTURE(event_fixture, "implicit trimming and the creation of a consumer are reported") {
  run("XGROUP CREATE x g $ MKSTREAM");
  options = {.notifications = store::all_event_classes};
  CHECK(events_of("XADD x MAXLEN 0 * f v") == "txadd 0:x, txtrim 0:x");
  CHECK(events_of("XREADGROUP GROUP g a STREAMS x >") == "txgroup-createconsumer 0:x");
  CHECK(events_of("XAUTOCLAIM x g b 0 0") == "txgroup-createconsumer 0:x");
  CHECK(events_of("XCLAIM x g b 0 1") == "");
}

TEST_CASE_FIXTURE(event_fixture,
                  "a blocking read without data writes only to a new or long unseen consumer") {
  run("XGROUP CREATE x g $ MKSTREAM");
  const auto* const poll = "XREADGROUP GROUP g c BLOCK 1 STREAMS x >";
  CHECK(attempt(blocking_phase::probe, poll).status == blocking_status::has_data);
  CHECK(attempt(blocking_phase::first_attempt, poll).status == blocking_status::would_block);
  now.ms += 9'999;
  CHECK(attempt(blocking_phase::probe, poll).status == blocking_status::would_block);
  now.ms += 1;
  CHECK(attempt(blocking_phase::probe, poll).status == blocking_status::has_data);
}

TEST_CASE_FIXTURE(event_fixture, "any entry reports the keys that expire, before its own events") {
  run("SET a v PX 5");
  run("SET b v PX 6");
  options = {.wants_key_ready = true, .notifications = store::all_event_classes};
  CHECK(format_events(state.advance_time({now.ms + 5}, options)) == "ready 0:a, xexpired 0:a");
  now.ms += 6;
  CHECK(events_of("PUBLISH c m") == "ready 0:b, xexpired 0:b, publish c m @0");
}

TEST_CASE_FIXTURE(event_fixture, "a publication names its command, if a client gets the reply to that") {
  const auto transaction = multi(
      {"SET a 1", "PUBLISH c x", "GET k", "SPUBLISH d y", "EVAL \"return redis.call('publish','e','z')\" 0"});
  CHECK(events_of(transaction) == "publish c x @1, spublish d y @3, publish e z");
  options.needs_reply = false;
  CHECK(events_of(transaction) == "publish c x, spublish d y, publish e z");
}

TEST_CASE_FIXTURE(event_fixture, "a script that is rolled back has no events") {
  options = {.needs_reply = false, .wants_key_ready = true};
  submit(set_limit("max-script-effects", 1'024));
  const auto* const aborted = "EVAL \"redis.call('flushall') redis.call('publish','c','x') "
                              "redis.call('set','k',('v'):rep(2000))\" 0";
  CHECK(events_of(multi({"SET a 1", aborted, "SET b 1"})) == "ready 0:a, ready 0:b");
  CHECK(events_of("EVAL \"redis.call('set','k',1) error('kept')\" 0") == "ready 0:k");
}

TEST_CASE_FIXTURE(event_fixture, "the events of one entry are bounded") {
  options = {.needs_reply = false, .wants_key_ready = true};
  const std::string mebibyte(1 << 20, 'x');
  CHECK(events_of(cluster::run_command{{"MSET", "a", "1", mebibyte, "1", "b", "1"}}) ==
        "ready 0:a, all ready");
  cluster::run_transaction flood;
  flood.commands.assign(70, {0, {"PUBLISH", "c", mebibyte}});
  flood.commands.push_back({0, {"SET", "last", "1"}});
  const auto list = submit(flood).events;
  CHECK(list.size() <= (store::max_event_bytes >> 20));
  CHECK(format_events(list).ends_with("publish c xxxxxxxx, dropped, ready 0:last"));
  CHECK(events_of("PUBLISH c next") == "publish c next");
}

TEST_CASE_FIXTURE(event_fixture, "a blocking command reports whether it found data") {
  run("RPUSH l a b");
  run("ZADD z 1 a");
  for (const auto* const line : {"BLPOP none 0", "BLMOVE none l LEFT LEFT 0", "BLMPOP 0 1 none LEFT",
                                 "BZPOPMIN none 0", "BZMPOP 0 1 none MIN", "XREAD BLOCK 0 STREAMS none 0"}) {
    CAPTURE(line);
    for (const auto phase : {blocking_phase::probe, blocking_phase::first_attempt, blocking_phase::retry})
      CHECK(attempt(phase, line).status == blocking_status::would_block);
    CHECK(attempt(blocking_phase::non_blocking, line).status == blocking_status::done);
  }
  for (const auto* const line : {"BLPOP none l 0", "BLMOVE l m LEFT LEFT 0", "BZPOPMIN z 0"}) {
    CAPTURE(line);
    const auto before = checksum(state);
    CHECK(attempt(blocking_phase::probe, line).status == blocking_status::has_data);
    CHECK(checksum(state) == before);
    CHECK(attempt(blocking_phase::first_attempt, line).status == blocking_status::done);
  }
  const auto invalid = attempt(blocking_phase::probe, "BLMPOP 0 1 m RIGHT COUNT 0");
  CHECK(invalid.status == blocking_status::done);
  CHECK(format_reply(invalid.reply) == "ERR count should be greater than 0");
  CHECK(attempt(blocking_phase::probe, "DEL m").reply.starts_with("-ERR 'del' is not allowed"));
}

TEST_CASE_FIXTURE(event_fixture, "a retried blocking command skips source keys of the wrong type") {
  run("SET s v");
  run("RPUSH l a");
  CHECK(attempt(blocking_phase::first_attempt, "BLPOP s l 0").reply.starts_with("-WRONGTYPE"));
  CHECK(attempt(blocking_phase::retry, "BLPOP s 0").status == blocking_status::would_block);
  CHECK(attempt(blocking_phase::retry, "BLMOVE l s LEFT LEFT 0").reply.starts_with("-WRONGTYPE"));
  CHECK(format_reply(attempt(blocking_phase::retry, "BLPOP s l 0").reply) == R"(["l" "a"])");
  CHECK(run("BLPOP s 0").starts_with("WRONGTYPE"));
}

TEST_CASE_FIXTURE(event_fixture, "a probe of streams resolves their ids") {
  run("XADD x 5-1 f v");
  run("XGROUP CREATE x g 0");
  CHECK(to_string(attempt(blocking_phase::probe, "XREAD BLOCK 0 STREAMS x y $ $").resolved) ==
        "XREAD BLOCK 0 STREAMS x y 5-1 0-0");
  const auto found = attempt(blocking_phase::probe, "XREAD BLOCK 0 STREAMS x 0");
  CHECK(found.status == blocking_status::done);
  CHECK(format_reply(found.reply) == R"({"x" [["5-1" ["f" "v"]]]})");
  const auto* const consume = "XREADGROUP GROUP g c BLOCK 0 STREAMS x >";
  CHECK(attempt(blocking_phase::probe, consume).status == blocking_status::has_data);
  CHECK(attempt(blocking_phase::first_attempt, consume).status == blocking_status::done);
  CHECK(attempt(blocking_phase::retry, consume).status == blocking_status::would_block);
  CHECK(to_string(attempt(blocking_phase::probe, consume).resolved) == consume);
}

TEST_SUITE_END();

} // namespace troupe::test::events
