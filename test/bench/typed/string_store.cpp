// The machine of typed_store.cpp, with strings as its commands, and with its own `save` and `load`.

#include "driver.hpp"

#include <charconv>

namespace {

struct entry {
  std::string value;
  std::uint64_t revision;
};
struct sample {
  std::uint32_t sensor;
  std::int64_t value, time;
};
struct cell {
  std::uint32_t row, column;
  auto operator<=>(const cell&) const = default;
};

template <class Number>
bool parse(std::string_view text, Number& number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end();
}

class store : public troupe::small_state_machine<store> {
 public:
  bool is_read(const troupe::command& cmd) const override { return cmd[0] == "get" && cmd.size() == 2; }
  std::string read(const troupe::command& cmd, troupe::wall_time) override {
    const auto found = entries_.find(cmd[1]);
    return found == entries_.end() ? "" : std::to_string(found->second.revision) + ' ' + found->second.value;
  }
  std::string apply(const troupe::command& cmd, const troupe::apply_context& context) override {
    if (cmd[0] == "put" && cmd.size() == 3) {
      entries_.insert_or_assign(std::string(cmd[1]), entry{std::string(cmd[2]), ++revision_});
      return std::to_string(revision_);
    }
    if (std::uint64_t expected = 0; cmd[0] == "replace" && cmd.size() == 4 && parse(cmd[3], expected)) {
      const auto found = entries_.find(cmd[1]);
      if (found == entries_.end() || found->second.revision != expected)
        return found == entries_.end() ? "missing" : "other revision";
      found->second = {std::string(cmd[2]), ++revision_};
      return std::to_string(revision_);
    }
    if (cmd[0] == "erase" && cmd.size() == 2)
      return std::to_string(entries_.erase(std::string(cmd[1])));
    if (sample next{0, 0, context.time.ms};
        cmd[0] == "record" && cmd.size() == 3 && parse(cmd[1], next.sensor) && parse(cmd[2], next.value)) {
      samples_.push_back(next);
      return "";
    }
    cell where{};
    if (std::uint64_t color = 0; cmd[0] == "paint" && cmd.size() == 4 && parse(cmd[1], where.row) &&
                                 parse(cmd[2], where.column) && parse(cmd[3], color)) {
      colors_[where] = color;
      return "";
    }
    return "unknown command";
  }

  void save(std::string& out) const {
    troupe::write_number(out, revision_);
    troupe::write_number(out, entries_.size());
    for (const auto& [key, item] : entries_) {
      troupe::write_text(out, key);
      troupe::write_text(out, item.value);
      troupe::write_number(out, item.revision);
    }
    troupe::write_number(out, samples_.size());
    for (const auto& item : samples_) {
      troupe::write_number(out, item.sensor);
      troupe::write_number(out,
                           static_cast<std::uint64_t>(item.value < 0 ? -2 * item.value - 1 : 2 * item.value));
      troupe::write_number(out, static_cast<std::uint64_t>(item.time));
    }
    troupe::write_number(out, colors_.size());
    for (const auto& [where, color] : colors_) {
      troupe::write_number(out, where.row);
      troupe::write_number(out, where.column);
      troupe::write_number(out, color);
    }
  }
  void load(troupe::snapshot_parser& in) {
    revision_ = in.number();
    for (auto count = in.number(); count > 0 && !in.stopped(); --count) {
      const auto key = in.text();
      const auto value = in.text();
      entries_.emplace_hint(entries_.end(), key, entry{std::string(value), in.number()});
    }
    for (auto count = in.number(); count > 0 && !in.stopped(); --count) {
      const auto sensor = static_cast<std::uint32_t>(in.number(UINT32_MAX));
      const auto folded = static_cast<std::int64_t>(in.number());
      samples_.push_back(
          {sensor, folded % 2 == 0 ? folded / 2 : -(folded + 1) / 2, static_cast<std::int64_t>(in.number())});
    }
    for (auto count = in.number(); count > 0 && !in.stopped(); --count) {
      const auto row = static_cast<std::uint32_t>(in.number(UINT32_MAX));
      const auto column = static_cast<std::uint32_t>(in.number(UINT32_MAX));
      colors_.emplace_hint(colors_.end(), cell{row, column}, in.number());
    }
  }

 private:
  std::map<std::string, entry, std::less<>> entries_;
  std::vector<sample> samples_;
  std::map<cell, std::uint64_t> colors_;
  std::uint64_t revision_ = 0;
};

std::unique_ptr<troupe::state_machine> make_store() { return std::make_unique<store>(); }

} // namespace

int main(int argc, char** argv) {
  const auto start = [](troupe::node_options options) {
    options.make_state = make_store;
    const auto node = std::make_shared<troupe::node>(std::move(options));
    const auto submit = [node](const std::string& key, const std::string& value,
                               std::function<void(bool)> done) {
      node->submit({"put", key, value}, [done = std::move(done)](const troupe::reply& result) {
        std::uint64_t revision = 0;
        done(result.outcome == troupe::outcome::ok && parse(result.value, revision) && revision > 0);
      });
    };
    return std::pair<std::shared_ptr<troupe::node>, troupe::bench::store_program::submit_put>(node, submit);
  };
  return troupe::bench::run(
      argc, argv,
      {make_store, start,
       [](const std::string& key, const std::string& value) {
         return troupe::command{"put", key, value};
       },
       [](std::uint32_t sensor, std::int64_t value) {
         return troupe::command{"record", std::to_string(sensor), std::to_string(value)};
       },
       [](std::uint32_t row, std::uint32_t column, std::uint64_t color) {
         return troupe::command{"paint", std::to_string(row), std::to_string(column), std::to_string(color)};
       }});
}
