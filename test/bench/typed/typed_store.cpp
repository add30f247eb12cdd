// A store in the typed form. string_store.cpp is the same machine.

#include "actors/node/typed_node.hpp"
#include "driver.hpp"

namespace {

enum class refusal { missing, other_revision };
TROUPE_ENUM(refusal, missing, other_revision);

struct put {
  std::string key, value;
  TROUPE_FIELDS("put", key, value);
};
struct replace {
  std::string key, value;
  std::uint64_t revision;
  TROUPE_FIELDS("replace", key, value, revision);
};
struct erase {
  std::string key;
  TROUPE_FIELDS("erase", key);
};
struct get {
  std::string key;
  TROUPE_FIELDS("get", key);
};
struct record {
  std::uint32_t sensor;
  std::int64_t value;
  TROUPE_FIELDS("record", sensor, value);
};
struct cell {
  std::uint32_t row, column;
  TROUPE_FIELDS("cell", row, column);
  auto operator<=>(const cell&) const = default;
};
struct paint {
  cell where;
  std::uint64_t color;
  TROUPE_FIELDS("paint", where, color);
};
struct entry {
  std::string value;
  std::uint64_t revision;
  TROUPE_FIELDS("entry", value, revision);
};
struct sample {
  std::uint32_t sensor;
  std::int64_t value, time;
  TROUPE_FIELDS("sample", sensor, value, time);
};

struct store {
  using commands = troupe::commands<put, replace, erase, get, record, paint>;
  std::map<std::string, entry> entries;
  std::vector<sample> samples;
  std::map<cell, std::uint64_t> colors;
  std::uint64_t revision = 0;
  TROUPE_FIELDS("store", entries, samples, colors, revision);

  std::uint64_t apply(put cmd) {
    entries.insert_or_assign(std::move(cmd.key), entry{std::move(cmd.value), ++revision});
    return revision;
  }
  std::expected<std::uint64_t, refusal> apply(replace cmd) {
    const auto found = entries.find(cmd.key);
    if (found == entries.end() || found->second.revision != cmd.revision)
      return std::unexpected(found == entries.end() ? refusal::missing : refusal::other_revision);
    found->second = {std::move(cmd.value), ++revision};
    return revision;
  }
  bool apply(const erase& cmd) { return entries.erase(cmd.key) > 0; }
  void apply(const record& cmd, const troupe::apply_context& context) {
    samples.push_back({cmd.sensor, cmd.value, context.time.ms});
  }
  void apply(const paint& cmd) { colors[cmd.where] = cmd.color; }
  std::optional<entry> read(const get& cmd) const {
    const auto found = entries.find(cmd.key);
    return found == entries.end() ? std::nullopt : std::optional(found->second);
  }
};

} // namespace

int main(int argc, char** argv) {
  const auto start = [](troupe::node_options options) {
    const auto node = std::make_shared<troupe::typed_node<store>>(std::move(options));
    const auto submit = [node](std::string key, const std::string& value, std::function<void(bool)> done) {
      node->submit(put{std::move(key), value},
                   [done = std::move(done)](const troupe::result_of<store, put>& revision) {
                     done(revision && *revision > 0);
                   });
    };
    return std::pair<std::shared_ptr<troupe::node>, troupe::bench::store_program::submit_put>(node, submit);
  };
  return troupe::bench::run(argc, argv,
                            {troupe::make_typed_machine<store>, start,
                             [](std::string key, std::string value) {
                               return troupe::encode_command<store>(put{std::move(key), std::move(value)});
                             },
                             [](std::uint32_t sensor, std::int64_t value) {
                               return troupe::encode_command<store>(record{sensor, value});
                             },
                             [](std::uint32_t row, std::uint32_t column, std::uint64_t color) {
                               return troupe::encode_command<store>(paint{{row, column}, color});
                             }});
}
