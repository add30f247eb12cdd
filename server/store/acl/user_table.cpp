#include "server/store/acl/user_table.hpp"

#include "protocol/encoding.hpp"
#include "server/store/acl/rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace troupe::store {

namespace stored_users {
namespace {

const user_ptr no_user;

struct user_record {
  [[maybe_unused]] std::string name;
  cluster::user_id id = 0;
  std::uint32_t credentials_revision = 0;
  std::vector<std::string> rules;
  TROUPE_FIELDS("user_record", name, id, credentials_revision, rules);
};

std::size_t estimated_bytes(const acl_user& user) {
  constexpr std::size_t bytes_per_rule = 48;
  auto bytes = user.name.size();
  for (const auto& rule : describe_user(user))
    bytes += rule.size() + bytes_per_rule * (1 + static_cast<std::size_t>(std::ranges::count(rule, ' ')));
  return bytes;
}

bool have_same_credentials(const acl_user& left, const acl_user& right) {
  return left.is_enabled == right.is_enabled && left.has_nopass == right.has_nopass &&
         left.passwords == right.passwords;
}

/// Returns null if the record is invalid.
user_ptr read_user(encoding::reader& in, std::uint32_t revision) {
  user_record record;
  encoding::serializer<user_record>::read(in, record);
  acl_user user{record.name, record.id, record.credentials_revision};
  const std::vector<std::string_view> rules(record.rules.begin(), record.rules.end());
  const bool is_valid = !in.failed() && user.id <= revision && user.credentials_revision > 0 &&
                        user.credentials_revision <= revision && validate_user_name(user.name).empty() &&
                        (user.id == cluster::default_user_id) == (user.name == user_table::default_name) &&
                        apply_rules(user, rules).empty();
  return is_valid ? std::make_shared<acl_user>(std::move(user)) : nullptr;
}

} // namespace
} // namespace stored_users

const user_table_ptr& user_table::initial() {
  static const user_table_ptr table = [] {
    acl_user user{std::string(default_name)};
    constexpr std::string_view rules[] = {"on", "nopass", "~*", "&*", "+@all"};
    apply_rules(user, rules);
    user_table created;
    created.entries_.push_back({std::make_shared<acl_user>(std::move(user))});
    return std::make_shared<user_table>(std::move(created));
  }();
  return table;
}

const user_ptr& user_table::search(cluster::user_id id) const {
  const auto found =
      std::ranges::lower_bound(entries_, id, {}, [](const entry& each) { return each.user->id; });
  return found != entries_.end() && found->user->id == id ? found->user : stored_users::no_user;
}

const user_ptr& user_table::find(std::string_view name) const {
  const auto found =
      std::ranges::find_if(entries_, [&](const entry& each) { return each.user->name == name; });
  return found != entries_.end() ? found->user : stored_users::no_user;
}

std::string user_table::put(acl_user user) {
  const auto old =
      std::ranges::find_if(entries_, [&](const entry& each) { return each.user->name == user.name; });
  const bool is_new = old == entries_.end();
  const auto bytes = user.name == default_name ? 0 : stored_users::estimated_bytes(user);
  const auto total_bytes = bytes_ + bytes - (is_new ? 0 : old->bytes);
  if ((is_new && entries_.size() == max_users) || total_bytes > max_bytes)
    return fmt::format("ERR There can be at most {} users, with {} MB of rules", max_users, max_bytes >> 20);
  if (revision_ >= UINT32_MAX - max_users) // leaves revisions for deleting every user
    return "ERR The users have been changed too often";
  bytes_ = total_bytes;
  ++revision_;
  user.id = is_new ? revision_ : old->user->id;
  const bool keeps_credentials = !is_new && stored_users::have_same_credentials(user, *old->user);
  user.credentials_revision = keeps_credentials ? old->user->credentials_revision : revision_;
  auto& slot = is_new ? entries_.emplace_back() : *old;
  slot = {std::make_shared<acl_user>(std::move(user)), bytes};
  return {};
}

bool user_table::erase(std::string_view name) {
  const auto found =
      std::ranges::find_if(entries_, [&](const entry& each) { return each.user->name == name; });
  if (found == entries_.end())
    return false;
  bytes_ -= found->bytes;
  ++revision_;
  entries_.erase(found);
  return true;
}

void user_table::override_default_password(std::string hash) {
  auto user = std::make_shared<acl_user>(*default_user());
  user->has_nopass = false;
  user->passwords = {std::move(hash)};
  entries_.front().user = std::move(user);
}

std::string user_table::encode() const {
  std::string bytes;
  encoding::write(bytes, revision_);
  for (const auto& [user, size] : entries_)
    encoding::write(bytes, stored_users::user_record{user->name, user->id, user->credentials_revision,
                                                     describe_user(*user)});
  return bytes;
}

user_table_ptr user_table::decode(std::string_view bytes) {
  encoding::reader in(bytes);
  user_table table;
  table.revision_ = in.raw<std::uint32_t>();
  std::set<std::string_view> names;
  do {
    auto user = stored_users::read_user(in, table.revision_);
    const bool is_first = table.entries_.empty();
    if (!user || !names.insert(user->name).second ||
        (is_first ? user->id != cluster::default_user_id : user->id <= table.entries_.back().user->id))
      return nullptr;
    const auto size = is_first ? 0 : stored_users::estimated_bytes(*user);
    table.bytes_ += size;
    table.entries_.push_back({std::move(user), size});
    if (table.entries_.size() > max_users || table.bytes_ > max_bytes)
      return nullptr;
  } while (!in.is_at_end());
  return table.encode() == bytes ? std::make_shared<user_table>(std::move(table)) : nullptr;
}

} // namespace troupe::store
