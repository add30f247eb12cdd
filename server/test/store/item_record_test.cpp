// The layouts of a record, and all that refers to one while it changes.

#include "protocol/random_source.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <list>
#include <map>

namespace troupe::test::item_record_test {

namespace {

/// XXH3 multiplies the second 8 bytes by zero if the first 8 are those of its secret. Precondition: size
/// >= 32.
std::string colliding_key(std::uint64_t number, std::size_t size) {
  return fmt::format("\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe{:08}", number) + std::string(size - 16, 'k');
}

/// A string, or a list with one element.
struct plain_item {
  bool operator==(const plain_item&) const = default;

  std::string bytes;
  bool is_list = false;
  wall_time expires_at = max_wall_time;
};
using plain_map = std::map<std::string, plain_item>;

plain_item plain_copy(const store::item_view& data) {
  const auto string = data.value.as<store::byte_string>();
  return {string ? string->substr(0) : std::string(data.value.as<store::list>()->at(0)), !string,
          data.expires_at};
}

/// Makes the same random changes to a keyspace and to a map.
class twins {
 public:
  explicit twins(std::uint64_t seed) : random_(seed, 0), keys_per_size_(seed % 2 == 0 ? 2 : 150) {}

  void step() {
    if (random_.below(20) == 0)
      write_in_savepoint();
    else if (random_.below(10) == 0)
      wait();
    else
      write();
    if (random_.below(100) == 0)
      views_.push_back({node_.state.open_view(), model_, node_.now});
    std::erase_if(views_, read_next);
  }

  void check_all() {
    plain_map found;
    std::size_t bytes = 0;
    for (const auto& entry : database().items())
      if (!database().is_expired(*entry.value)) {
        found.emplace(entry.value.key(), plain_copy(*entry.value));
        bytes += database().used_bytes(entry);
      }
    REQUIRE(found == model_);
    REQUIRE(database().size() == model_.size());
    REQUIRE(database().used_bytes() == bytes);
  }

  /// The layout, and so the memory, must not depend on how a key came about.
  void check_reload() {
    keyspace_fixture other;
    const auto reader = other.state.make_snapshot_reader();
    REQUIRE_FALSE(read_in_chunks(*reader, node_.snapshot(), 1'000));
    other.state.load_snapshot(*reader);
    REQUIRE(other.state.used_bytes() == node_.state.used_bytes());
    REQUIRE(other.state.state().databases[0].expires_count() == database().expires_count());
  }

 private:
  struct open_view {
    std::unique_ptr<store::keyspace_view> keys;
    plain_map unread;
    wall_time opened_at;
  };

  /// Returns whether the view has ended.
  static bool read_next(open_view& view) {
    const auto* const entry = view.keys->next();
    if (!entry) {
      REQUIRE(view.unread.empty());
    } else if (entry->value->expires_at > view.opened_at) {
      const auto expected = view.unread.extract(std::string(entry->value.key()));
      REQUIRE((expected && expected.mapped() == plain_copy(*entry->value)));
    }
    return !entry;
  }

  const store::database& database() const { return node_.state.state().databases[0]; }

  std::string any_key() {
    constexpr std::array<std::size_t, 8> sizes{3, 15, 16, 32, 100, 240, 255, 256};
    const auto size = sizes.at(random_.below(sizes.size()));
    const auto number = random_.below(keys_per_size_);
    return size < 32 ? fmt::format("{:0{}}", number, size) : colliding_key(number, size);
  }

  std::string any_bytes() {
    constexpr std::array<std::size_t, 4> limits{4, 40, 300, 600};
    std::string bytes(random_.below(limits.at(random_.below(limits.size()))), ' ');
    std::ranges::generate(bytes, [this] { return static_cast<char>(random_.below(256)); });
    return bytes;
  }

  void wait() {
    node_.now.ms += 1;
    node_.state.advance_time(node_.now);
    std::erase_if(model_, [this](const auto& any) { return any.second.expires_at <= node_.now; });
  }

  void write_in_savepoint() {
    auto before = model_;
    auto savepoint = node_.state.make_savepoint();
    for (auto count = random_.below(12); count > 0; --count)
      random_.below(10) == 0 ? write_in_savepoint() : write();
    if (random_.bernoulli(0.3))
      savepoint.release();
    else
      model_ = std::move(before);
  }

  void write() {
    const auto key = any_key();
    // Many keys share a time, so that their hashes, and then their bytes, decide their order.
    const wall_time expiry{(node_.now.ms / 100 + 1 + static_cast<std::int64_t>(random_.below(2))) * 100};
    model_.contains(key) && random_.bernoulli(0.7) ? modify(key, expiry) : create(key, expiry);
    const auto found = database().find(key);
    REQUIRE(found.has_value() == model_.contains(key));
    REQUIRE((!found || plain_copy(*found) == model_.at(key)));
  }

  void create(const std::string& key, wall_time expiry) {
    auto& expected = model_[key] = {any_bytes(), random_.bernoulli(0.2)};
    if (expected.is_list) {
      node_.execute({"DEL", key});
      node_.execute({"RPUSH", key, expected.bytes});
    } else if (random_.bernoulli(0.6)) {
      expected.expires_at = expiry;
      node_.execute({"SET", key, expected.bytes, "PXAT", std::to_string(expiry.ms)});
    } else {
      node_.execute({"SET", key, expected.bytes});
    }
  }

  void modify(const std::string& key, wall_time expiry) {
    auto& expected = model_.at(key);
    const auto other = any_key();
    const auto choice = random_.below(9);
    if (choice == 0) {
      node_.execute({"DEL", key});
      model_.erase(key);
    } else if (choice == 1) {
      node_.execute({"PEXPIREAT", key, std::to_string(expiry.ms)});
      expected.expires_at = expiry;
    } else if (choice == 2) {
      node_.execute({"PERSIST", key});
      expected.expires_at = max_wall_time;
    } else if (choice == 3) {
      node_.execute({"RENAME", key, other});
      model_.insert_or_assign(other, model_.extract(key).mapped());
    } else if (choice == 4) {
      node_.execute({"COPY", key, other, "REPLACE"});
      model_.insert_or_assign(other, expected);
    } else if (choice == 5) {
      std::ranges::reverse(expected.bytes);
      expected.is_list = false;
      node_.execute({"SET", key, expected.bytes, "KEEPTTL"});
    } else {
      const auto added = any_bytes();
      expected.bytes += added;
      expected.is_list ? node_.execute({"LSET", key, "0", expected.bytes})
                       : node_.execute({"APPEND", key, added});
    }
  }

  random_source random_;
  std::uint64_t keys_per_size_;
  keyspace_fixture node_;
  plain_map model_;
  std::list<open_view> views_;
};

} // namespace

TEST_SUITE_BEGIN("item record");

TEST_CASE("records match a plain map through collisions, growth, TTLs, renames, savepoints and views") {
  for (const std::size_t size : {32U, 100U, 240U})
    REQUIRE(store::hash_of(colliding_key(1, size)) == store::hash_of(colliding_key(2, size)));
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    CAPTURE(seed);
    twins both(seed);
    for (int step = 1; step <= 6'000; ++step) {
      both.step();
      if (step % 100 == 0)
        both.check_all();
      if (step % 1'000 == 0)
        both.check_reload();
    }
  }
}

TEST_CASE("a key and a string of any size count more than their bytes") {
  keyspace_fixture node;
  for (std::size_t key_size = 0; key_size < 290; ++key_size)
    for (std::size_t size = key_size % 7; size < 290; size += 7) {
      const std::string key(key_size, 'k'), bytes(size, 'v');
      size % 2 == 0 ? node.execute({"SET", key, bytes}) : node.execute({"SETEX", key, "9", bytes});
      REQUIRE(node.state.used_bytes() > key_size + size);
      node.execute({"DEL", key});
    }
}

#ifdef __GLIBCXX__
TEST_CASE("the accounted size of a record is its real size") {
  for (std::size_t key_size = 0; key_size < 290; ++key_size) {
    const std::string key(key_size, 'k');
    store::item data{store::hash()};
    auto take_allocated = [last = store::counted_heap::bytes()]() mutable {
      const auto now = store::counted_heap::bytes();
      return static_cast<std::size_t>(now - std::exchange(last, now));
    };
    const store::item_record record(key, std::move(data));
    const auto allocated = take_allocated();
    // A record requests its whole size class. A key that lies outside of it is rounded up by the allocator.
    const store::compact_string long_key(key);
    const auto key_bytes = take_allocated();
    const auto rounding = store::allocation_size(key_bytes) - key_bytes;
    CAPTURE(key_size);
    REQUIRE((record.heap_bytes() == allocated || record.heap_bytes() == allocated + rounding));
  }
}
#endif

TEST_SUITE_END();

} // namespace troupe::test::item_record_test
