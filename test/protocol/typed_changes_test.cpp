// Changes a typed program at random, again and again. After each change, all that its predecessors have
// written must load with all its values, or be refused by the name of what has changed.
//
// TROUPE_SEEDS: number of seeds. TROUPE_SEED: first seed.

#include "protocol/typed/codec.hpp"
#include "test/protocol/typed_mutations.hpp"
#include "test/support/seeds.hpp"

#include <doctest/doctest.h>

#include <expected>

namespace troupe::test::typed_model {

// The oracle. It works on shapes and values, and knows nothing of the encoding.

/// Calls `visit(member, value)` for the parts of a value that the shape knows.
void for_each_known(const shape& of, value& whole, auto visit) {
  for (auto& [id, inner] : whole.parts)
    if (const auto* const known = typed::is_container(of.what) ? &of.members.back() : find_member(of, id))
      visit(*known, inner);
}

/// Returns a value without the fields that a version does not store.
value stored_part(const shape& of, value whole, std::uint32_t version, bool is_command) {
  for (const auto& field : of.members)
    if (of.what == kind::record && (version < field.since || (!is_command && version >= field.until)))
      whole.parts.erase(field.id);
  for_each_known(of, whole, [&](const member& known, value& inner) {
    inner = stored_part(known.of, std::move(inner), version, is_command);
  });
  return whole;
}

value absent_value(const member& field, bool is_command);

/// Returns what a program must make of a stored value, if it does not refuse it. It may add only the absent
/// values that it declares, and drop only the fields of a command that have theirs.
value expected_value(const shape& of, value stored, bool is_command) {
  std::erase_if(stored.parts,
                [&](const auto& field) { return field.second.is_absent && !find_member(of, field.first); });
  for_each_known(of, stored, [&](const member& known, value& inner) {
    inner = expected_value(known.of, std::move(inner), is_command);
  });
  for (const auto& field : of.members)
    if (of.what == kind::record && field.has_absent_value() && !stored.parts.contains(field.id))
      stored.parts[field.id] = absent_value(field, is_command);
  return stored;
}

value absent_value(const member& field, bool is_command) {
  const auto declared = value_of(make_object(field.of, field.absent).data());
  return expected_value(field.of, stored_part(field.of, declared, field.since, is_command), is_command);
}

/// Gives the newer fields of a command their absent values, and marks all that have theirs.
void omit_fields(const shape& of, value& cmd, std::uint32_t version) {
  for_each_known(of, cmd, [&](const member& known, value& inner) {
    const bool is_added = of.what == kind::record && known.since > 1;
    if (is_added && known.since > version)
      inner = absent_value(known, true);
    omit_fields(known.of, inner, std::max(version, known.since));
    inner.is_absent = is_added && inner == absent_value(known, true);
  });
}

// What the programs write and read.

enum class use { snapshot, entry, reply };

struct document {
  use what;
  std::uint32_t version; ///< of the cluster
  value content;         ///< all that must not be lost
  command bytes;         ///< only an entry has more than one string
};

std::string execute(state_machine& machine, const command& cmd, std::uint32_t version) {
  const request_id id;
  return machine.apply(cmd, {{}, {}, {}, id, version});
}

/// A write of version 1.
command oldest_command(const model_program& program) {
  auto cmd = expected_value(program.root(), value_of(make_object(program.root(), {}).data()), true);
  omit_fields(program.root(), cmd, 1);
  return program.handler().encode(make_object(program.root(), cmd).data());
}

command encode(const model_program& writer, use what, const value& given, std::uint32_t version) {
  if (what == use::entry)
    return writer.handler().encode(make_object(writer.root(), given).data());
  model_machine machine(writer, given, version);
  return {what == use::snapshot ? serialize(machine) : execute(machine, oldest_command(writer), version)};
}

document random_document(const model_program& writer, use what, std::uint32_t version, mutator& random) {
  auto given = random.random_value(writer.root(), version);
  if (what == use::entry)
    omit_fields(writer.root(), given, version);
  return {what, version, what == use::entry ? given : stored_part(writer.root(), given, version, false),
          encode(writer, what, given, version)};
}

/// Returns the value, or why it was refused.
std::expected<value, std::string> load(const model_program& reader, const document& stored) try {
  model_machine machine(reader);
  if (stored.what == use::entry) {
    if (execute(machine, stored.bytes, stored.version) == typed::refusal)
      return std::unexpected(machine.unreadable_entry());
    return machine.last_command();
  }
  if (stored.what == use::reply) {
    auto reply = make_object(reader.root(), {});
    reader.handler().replies().decode(stored.bytes[0], reply.data());
    return value_of(reply.data());
  }
  const auto parsed = machine.make_snapshot_reader();
  if (const auto error = parsed->read(stored.bytes[0], true))
    return std::unexpected(*error);
  machine.load_snapshot(*parsed);
  return machine.state();
} catch (const typed::unreadable& error) {
  REQUIRE(stored.what == use::reply);
  return std::unexpected(error.what());
}

struct outcomes {
  int loaded = 0, refused = 0;
};

/// @param path  the names that lead to the member that has changed
void check_load(const model_program& reader, const document& stored, const std::vector<std::string>& path,
                outcomes& seen) {
  INFO("use ", stored.what, ", version ", stored.version, ", member ", path.back());
  const auto loaded = load(reader, stored);
  ++(loaded ? seen.loaded : seen.refused);
  if (loaded) {
    REQUIRE((*loaded == expected_value(reader.root(), stored.content, stored.what == use::entry)));
    return;
  }
  // If an omitted field has changed within, that field is named.
  const auto& cause = loaded.error();
  CAPTURE(cause);
  REQUIRE(std::ranges::any_of(path, [&](const std::string& name) {
    return name == path.back() ? cause.contains(name) : cause.contains(name + "\" was omitted");
  }));
}

/// After a safe change, a program writes the same bytes as its predecessors. Only a command may have more
/// absent values in its last string.
void check_same_bytes(const model_program& next, const document& stored) {
  INFO("use ", stored.what, ", version ", stored.version);
  if (stored.what == use::entry)
    REQUIRE(encode(next, use::entry, expected_value(next.root(), stored.content, true), 0)[1] ==
            stored.bytes[1]);
  else // the new fields have their initializers
    REQUIRE((encode(next, stored.what, stored.content, stored.version) == stored.bytes));
}

/// The first write of a version leaves the same state as a snapshot from before would have.
void check_upgrade(const model_program& next, const document& snapshot) {
  model_machine machine(next, snapshot.content, snapshot.version);
  const auto version = std::max(next.program().version(), snapshot.version);
  execute(machine, oldest_command(next), version);
  const auto upgraded = expected_value(next.root(), snapshot.content, false);
  REQUIRE((stored_part(next.root(), machine.state(), version, false) ==
           stored_part(next.root(), upgraded, version, false)));
}

struct tally {
  outcomes old_data; ///< in the changed program
  outcomes way_back; ///< the changed program's data in its predecessor
};

/// The life of one program. It keeps the safe changes, and takes back the others.
class history {
 public:
  explicit history(std::uint64_t seed)
      : random_(seed), current_(compile(random_.random_shape(kind::record, 3))),
        archive_(write(*current_, version_)) {}

  void try_change(const mutation& wanted, tally& seen) {
    CAPTURE(wanted.name);
    const bool is_release = wanted.is_safe && (wanted.what == edit::add || wanted.what == edit::remove);
    const auto version = version_ + (is_release ? 1 : 0);
    auto changed = current_->root();
    const auto path = random_.mutate(changed, wanted, version);
    if (path.empty())
      return;
    auto next = compile(std::move(changed));
    for (const auto& stored : archive_)
      check_load(*next, stored, path, seen.old_data);
    if (!wanted.is_safe)
      return;
    REQUIRE(seen.old_data.refused == 0);
    for (const auto& stored : archive_)
      check_same_bytes(*next, stored);
    check_upgrade(*next, archive_[3 * random_.rng.below(archive_.size() / 3)]);
    for (auto& stored : write(*next, random_.rng.bernoulli(0.6) ? version : 1 + random_.rng.below(version))) {
      const auto refused = seen.way_back.refused;
      check_load(*current_, stored, path, seen.way_back);
      REQUIRE((stored.version > version_ || seen.way_back.refused == refused));
      archive_.push_back(std::move(stored));
    }
    current_ = std::move(next);
    version_ = version;
  }

  const mutation& pick(const std::vector<mutation>& all) { return random_.rng.pick(all); }

 private:
  std::unique_ptr<model_program> compile(shape root) {
    return std::make_unique<model_program>(std::move(root), random_.rng.bernoulli(0.7));
  }
  std::vector<document> write(const model_program& writer, std::uint64_t version) {
    std::vector<document> all;
    for (const auto what : {use::snapshot, use::entry, use::reply})
      all.push_back(random_document(writer, what, static_cast<std::uint32_t>(version), random_));
    return all;
  }

  mutator random_;
  std::uint32_t version_ = 1;
  std::unique_ptr<model_program> current_;
  std::vector<document> archive_;
};

TEST_CASE("typed changes: old data loads with all its values, or is refused by the name of the field") {
  constexpr int changes_per_seed = 24;
  const auto mutations = all_mutations();
  std::vector<mutation> releases;
  std::ranges::copy_if(mutations, std::back_inserter(releases),
                       [](const mutation& each) { return each.is_safe && each.what == edit::add; });
  const char* const configured = std::getenv("TROUPE_SEED");
  const auto first = configured ? std::stoull(configured) : 1;
  const auto count = seed_count(100);
  std::map<std::string, tally> seen;
  for (auto seed = first; seed < first + count; ++seed) {
    INFO("replay with TROUPE_SEEDS=1 TROUPE_SEED=", seed);
    history program(seed);
    for (int step = 0; step < changes_per_seed; ++step) {
      const auto& wanted = program.pick(step < 3 ? releases : mutations);
      program.try_change(wanted, seen[wanted.name]);
    }
  }
  if (count < max_sanitized_seeds)
    return;
  for (const auto& each : mutations) {
    CAPTURE(each.name);
    const auto& [old_data, way_back] = seen[each.name];
    // An undeclared change does not matter to the data that is older than its member.
    CHECK(old_data.loaded > 0);
    CHECK((old_data.refused > 0) == !each.is_safe);
    CHECK((way_back.loaded > 0) == each.is_safe);
    CHECK((way_back.refused > 0) == (each.is_safe && (each.what == edit::add || each.what == edit::remove)));
  }
}

} // namespace troupe::test::typed_model
