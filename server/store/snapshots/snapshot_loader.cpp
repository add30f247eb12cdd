#include "server/store/snapshots/snapshot_loader.hpp"

#include "protocol/added_field.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/slots/staging.hpp"
#include "server/store/types/member_format.hpp"

namespace troupe::store {

namespace {

cluster::library_function read_function(snapshot_parser& in) {
  cluster::library_function function;
  function.name = in.text();
  if (in.number(1) == 1)
    function.description = in.text();
  for (auto flags = in.number(); flags > 0 && !in.stopped(); --flags)
    function.flags.emplace_back(in.text());
  return function;
}

/// The scripts, and the libraries, among which a verifier looks for duplicates.
constexpr std::size_t verified_window_bytes = 128 << 10;

} // namespace

std::optional<std::string> snapshot_loader::read(std::string_view chunk, bool is_last) {
  in_.borrow(chunk, is_last);
  while (!in_.stopped() && !has_end_) {
    if (!has_header_)
      in_.try_parse([this] { read_header(); });
    else if (members_left_ > 0)
      read_members();
    else
      in_.try_parse([this] { read_record(); });
  }
  if (has_end_ && in_.has_input())
    in_.fail("trailing data");
  key_.keep();
  in_.release();
  return in_.error();
}

void snapshot_loader::read_header() {
  in_.expect("keyspace 2\n");
  state_.shared.now.ms = static_cast<std::int64_t>(in_.number(max_stored_time.ms));
  state_.shared.last_version = in_.number();
  has_header_ = !in_.stopped();
}

void snapshot_loader::read_record() {
  const auto type = in_.text();
  if (type == "end") {
    has_end_ = true;
    state_.databases[database_].finish_loading();
    return;
  }
  if (!state_.settings->values().empty()) // the settings come last
    return in_.fail("record out of order");
  if (type == "settings")
    return read_settings();
  if (type == "touched")
    return read_touched_version();
  if (last_touched_ || (type != "watch" && !state_.shared.watches.markers().empty()))
    return in_.fail("record out of order");
  if (type == "watch")
    return read_watch_marker();
  if (type == "shard")
    return read_shard();
  if (type == "users")
    return read_users();
  if (type == "script")
    return read_script();
  if (type == "library")
    return read_library();
  if (type == "pop")
    return begin_held_pop();
  begin_item(type);
}

bool snapshot_loader::begin_value(std::string_view type) {
  if (mode_ == mode::verify)
    return verifier_.begin(type);
  auto empty_value = make_value(type);
  if (empty_value)
    item_.value = std::move(*empty_value);
  return empty_value.has_value();
}

std::uint64_t snapshot_loader::read_header_of_value() {
  return mode_ == mode::verify ? verifier_.read_header(in_) : read_value_header(item_.value, in_);
}

bool snapshot_loader::is_after_previous_key(std::size_t database, const hashed_key_view& key) const {
  if (database != database_)
    return database > database_;
  return key.hash != key_hash_ ? key.hash > key_hash_ : key.bytes > key_.view();
}

void snapshot_loader::begin_item(std::string_view type) {
  if (!begin_value(type))
    return in_.fail("unknown record type");
  const auto database = in_.number(keyspace_state::db_count - 1, "database index out of range");
  item_.version = in_.number(state_.shared.last_version, "key version out of range");
  item_.expires_at = read_expiry(in_);
  const auto key = state_.databases[database].hashed(in_.text());
  const auto members = read_header_of_value();
  const bool may_be_expired =
      mode_ == mode::verify ? verifier_.has_field_expiries() : has_field_expiries(item_);
  if (item_.version == 0 || (item_.expires_at <= state_.shared.now && !may_be_expired))
    in_.fail("expired or unversioned key");
  if (pop_id_ != 0 || !is_after_previous_key(database, key))
    in_.fail("key out of order");
  if (state_.shard && database != 0 &&
      !may_be_staged(*state_.shard, database, key.bytes,
                     item{.value = make_value(type).value(), .expires_at = item_.expires_at}))
    in_.fail("staged key without its move");
  if (in_.stopped())
    return;

  key_hash_ = key.hash;
  key_.borrow(key.bytes);
  if (database != database_)
    state_.databases[std::exchange(database_, database)].finish_loading();
  begin_members(members);
}

void snapshot_loader::begin_held_pop() {
  const auto id = in_.number(state_.shared.last_version, "pop id out of range");
  held_pop pop;
  pop.session = in_.text();
  pop.database = in_.number(state_.client_databases().size() - 1, "database index out of range");
  pop.key = in_.text();
  pop.expires_at = read_expiry(in_);
  pop.end = in_.number(1) == 1 ? pop_end::back : pop_end::front;
  const auto type = in_.text();
  if (in_.stopped())
    return;
  if (id <= pop_id_ || (type != list::type_name && type != sorted_set::type_name))
    return in_.fail("invalid held pop");
  begin_value(type);
  const auto members = read_header_of_value();
  if (in_.stopped())
    return;
  pop_id_ = id;
  pop_ = std::move(pop);
  begin_members(members);
}

void snapshot_loader::begin_members(std::uint64_t count) {
  members_left_ = count;
  if (members_left_ == 0)
    finish_item();
}

bool snapshot_loader::has_contents() const {
  return key_hash_ || pop_id_ != 0 || !state_.users->is_initial() ||
         state_.scripts.all().size() + state_.libraries.all().size() > 0;
}

void snapshot_loader::read_shard() {
  encoding::reader bytes(in_.text());
  if (in_.stopped())
    return;
  if (state_.shard || has_contents()) // it decides the order of the keys
    return in_.fail("record out of order");
  auto shard = std::make_shared<cluster::shard_state>();
  encoding::serializer<cluster::shard_state>::read(bytes, *shard);
  encoding::added<1, cluster::recovery_record> recovery;
  encoding::serializer<decltype(recovery)>::read(bytes, recovery);
  shard->recovery = std::move(recovery.value);
  if (!bytes.is_at_end() || !shard->is_valid())
    return in_.fail("invalid shard");
  state_.shard = std::move(shard);
  state_.shared.is_sharded = true;
}

void snapshot_loader::read_users() {
  const auto bytes = in_.text();
  if (in_.stopped())
    return;
  if (has_contents())
    return in_.fail("record out of order");
  if (auto users = user_table::decode(bytes); users && !users->is_initial())
    state_.users = std::move(users);
  else
    in_.fail("invalid users");
}

void snapshot_loader::read_script() {
  const auto sequence = in_.number();
  const auto sha1 = in_.text();
  const auto body = in_.text();
  if (in_.stopped())
    return;
  if (mode_ == mode::verify && state_.scripts.used_bytes() > verified_window_bytes)
    state_.scripts = {};
  if (!state_.scripts.restore(sha1, {compact_string(body), sequence}))
    in_.fail("duplicate script");
}

void snapshot_loader::read_library() {
  const auto name = in_.text();
  function_library library;
  library.sha1 = in_.text();
  library.code = compact_string(in_.text());
  for (auto functions = in_.number(); functions > 0 && !in_.stopped(); --functions)
    library.functions.push_back(read_function(in_));
  if (in_.stopped())
    return;
  if (const auto& loaded = state_.libraries.all();
      !loaded.empty() && loaded.at(loaded.size() - 1).key.view() >= name)
    return in_.fail("library out of order");
  if (mode_ == mode::verify && state_.libraries.used_bytes() > verified_window_bytes)
    state_.libraries = {};
  if (!state_.libraries.put(name, std::move(library)))
    in_.fail("duplicate function");
}

void snapshot_loader::read_watch_marker() {
  const auto watched_at = in_.number(state_.shared.last_version);
  const auto database = in_.number(keyspace_state::db_count - 1, "database index out of range");
  const auto hash = in_.number((std::uint64_t{1} << hash_bits) - 1);
  const auto version = in_.number(watched_at);
  if (!in_.stopped() && !state_.shared.watches.restore(watched_at, {{database, hash}, version}))
    in_.fail("invalid WATCH marker");
}

void snapshot_loader::read_touched_version() {
  const auto database = in_.number(keyspace_state::db_count - 1, "database index out of range");
  const auto version = in_.number(state_.shared.last_version);
  if (version == 0 || (last_touched_ && database <= *last_touched_))
    in_.fail("invalid database version");
  if (in_.stopped())
    return;
  last_touched_ = database;
  state_.databases[database].restore_touched_version(version);
}

void snapshot_loader::read_settings() {
  auto settings = std::make_shared<replicated_settings>();
  const auto& loaded = settings->values();
  const auto count = in_.number(replicated_settings::max_count, "too many settings");
  if (count == 0)
    in_.fail("empty settings");
  while (loaded.size() < count && !in_.stopped()) {
    const auto name = in_.text();
    const auto text = in_.text();
    if (!loaded.empty() && loaded.rbegin()->first >= name)
      in_.fail("setting out of order");
    else if (!settings->set(name, text))
      in_.fail("invalid setting");
  }
  if (!in_.stopped())
    state_.use_settings(std::move(settings));
}

/// Most strings arrive in one part, which is copied straight into the record.
void snapshot_loader::read_string(byte_string& gathered) {
  const auto part = in_.text_part(members_left_);
  members_left_ -= part.size();
  if (members_left_ == 0 && gathered.size() == 0)
    return load(item_record(key_.view(), part, item_.expires_at, item_.version));
  gathered.write_at(gathered.size(), part);
  if (members_left_ == 0)
    finish_item();
}

void snapshot_loader::read_members() {
  if (mode_ == mode::verify)
    members_left_ = verifier_.read_members(in_, members_left_);
  else if (auto* const string = item_.value.as<byte_string>())
    return static_cast<void>(in_.try_parse([&] { read_string(*string); }));
  else if (auto* const scores = item_.value.as<sorted_set>())
    in_.try_parse([&] {
      scores->load(in_, loaded_members_, members_left_ == 1);
      members_left_ -= in_.stopped() ? 0 : 1;
    });
  else
    in_.try_parse([this] { members_left_ -= read_value_members(item_.value, in_, members_left_); });
  if (members_left_ == 0)
    finish_item();
}

void snapshot_loader::load(item_record record) {
  state_.databases[database_].load({{key_hash_.value()}, std::move(record)});
}

void snapshot_loader::finish_item() {
  if (mode_ != mode::load)
    return;
  auto pop = std::exchange(pop_, std::nullopt);
  if (!pop)
    return load(item_record(key_.view(), std::move(item_)));
  pop->elements = std::move(item_.value);
  state_.pops.add(pop_id_, std::move(*pop));
}

} // namespace troupe::store
