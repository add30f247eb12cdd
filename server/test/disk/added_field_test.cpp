// The rules of docs/internals/formats.md, tried with structs that a later version might have.

#include "actors/disk/metadata_file.hpp"
#include "server/cluster/log_payload.hpp"
#include "server/disk/backup_manifest.hpp"
#include "server/peer/frames.hpp"
#include "test/actors/disk/disk_support.hpp"

namespace troupe::test::formats {

namespace {

template <class Today>
struct later : Today {
  encoding::added<1, std::uint32_t> number{};
  encoding::added<2, std::string> text{};
  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    for_each_member<Today>(visit);
    visit("number", &Self::number);
    visit("text", &Self::text);
  }
};

template <class T>
std::string encode(const T& value) {
  std::string bytes;
  encoding::write(bytes, value);
  return bytes;
}

/// Returns a `later<Today>` that was decoded from all of `bytes`.
template <class Today>
later<Today> decode_later(std::string_view bytes) {
  encoding::reader in(bytes);
  later<Today> value;
  encoding::serializer<later<Today>>::read(in, value);
  CHECK(in.is_at_end());
  return value;
}

} // namespace

TEST_CASE_FIXTURE(disk_fixture, "formats: both versions read each other's metadata files") {
  using marker = disk::shutdown_marker;
  disk::write_metadata(disk, marker{1, 2});
  CHECK(disk::read_metadata<later<marker>>(disk)->durable_bytes == 2);
  disk::write_metadata(disk, later<marker>{{3, 4}, {}, {"new"}});
  CHECK(disk::read_metadata<marker>(disk)->durable_bytes == 4);
  CHECK(disk::read_metadata<later<marker>>(disk)->number.value == 0);
  CHECK(disk::read_metadata<later<marker>>(disk)->text.value == "new");
}

TEST_CASE("formats: both versions read each other's frames") {
  using response = cluster::record_response; // it has no added field yet
  const response today{1, "path", "reason"};
  CHECK(decode_later<response>(encode(today)).error == "reason");
  const auto bytes = encode(response::code) + encode(later<response>{today, {7}, {"new"}});
  std::string error;
  const auto decoded = peer::decode_frame(bytes, error);
  REQUIRE(decoded.has_value());
  CHECK(encode(*decoded) == encode(peer::frame{today}));
  CHECK_FALSE(peer::decode_frame(bytes.substr(0, bytes.size() - 1), error).has_value());
  CHECK_FALSE(peer::decode_frame(bytes + bytes.substr(bytes.size() - 12), error).has_value()); // tag 2 again
}

TEST_CASE("formats: a manifest names its shard after the checksum, which may look like a tag") {
  disk::backup_manifest manifest{.is_complete = true, .checksum = 1};
  const auto unsharded = encode(manifest);
  manifest.header.shard.value = {"name", {{5, 9}}};
  const auto sharded = encode(manifest);
  CHECK(sharded.starts_with(unsharded));
  encoding::reader in(sharded);
  disk::backup_manifest decoded;
  encoding::serializer<disk::backup_manifest>::read(in, decoded);
  CHECK(in.is_at_end());
  CHECK(encode(decoded) == sharded);
}

TEST_CASE("formats: a payload is unchanged until its added field is used, and is never half understood") {
  const cluster::log_payload today{{"s", 0}, 0, cluster::set_clock_offset{-2}};
  CHECK(encode(today).ends_with("\x16\xFE\xFF\xFF\xFF\xFF\xFF\xFF\xFF"));
  CHECK(decode_later<cluster::log_payload>(encode(today)).id.session == "s");
  constexpr char single_write = 1;
  CHECK(raft::entry_data(single_write + encode(later<cluster::log_payload>{today})) ==
        cluster::encode_payload(today));
  const auto bytes = encode(later<cluster::log_payload>{today, {7}});
  CHECK(decode_later<cluster::log_payload>(bytes).number.value == 7);
  CHECK_FALSE(cluster::decode_payload(raft::entry_data(single_write + bytes)).has_value());
}

TEST_CASE_FIXTURE(disk_fixture,
                  "formats: the directory of another group is refused, and not taken for damaged") {
  auto identity = test_identity;
  identity.cluster_name = "name";
  REQUIRE(open_error(identity).empty());
  auto text = disk.read(disk::identity_name);
  text.resize(text.find(" crc32c"));
  text.replace(text.find("group 0"), 7, "group 1");
  disk.write(disk::identity_name, 0, fmt::format("{} crc32c {:08x}\n", text, disk::checksum(text)));
  CHECK(open_error(identity) == "identity: the log belongs to group 1; this program has only group 0");
}

} // namespace troupe::test::formats
