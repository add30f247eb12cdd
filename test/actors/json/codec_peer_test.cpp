#include "protocol/request_entry.hpp"
#include "test/actors/json/codec_support.hpp"

using namespace troupe;
using namespace troupe::test;

TEST_SUITE_BEGIN("codec: replicas");

TEST_CASE("hello is a broadcast without extra fields") {
  std::string out;
  make_codec().encode_hello(no_replica, out);
  CHECK(out == R"({"src":"0000","dst":"FFFF","leader":"FFFF","type":"hello"})");
}

TEST_CASE("peer message fields are encoded by name") {
  CHECK(encoded(vote_request{{7}, {3}, {2}, true}, replica_id{0xA2}, no_replica) ==
        R"({"src":"0000","dst":"00a2","leader":"FFFF","type":"vote_request",)"
        R"("term":7,"last_index":3,"last_term":2,"transfer":true})");
}

TEST_CASE("entries are encoded as arrays without their index") {
  append_request message{{7}, {1}, {3}, {2}, {3}, {}};
  message.entries.push_back(std::make_shared<raft::entry>(raft::entry{{6}, {4}, raft::no_op{}}));
  message.entries.push_back(std::make_shared<raft::entry>(
      raft::entry{{7}, {5}, encode_request({{"00F1", "9"}, {"SET", "k", "\n"}})}));
  message.entries.push_back(
      std::make_shared<raft::entry>(raft::entry{{7}, {6}, raft::configuration{{{0}, {0xA2}}, {}}}));
  CHECK(encoded(message, peer_id, replica_id{0}) ==
        R"({"src":"0000","dst":"0001","leader":"0000","type":"append_request",)"
        R"("term":7,"sequence":1,"previous_index":3,"previous_term":2,"commit":3,"entries":[[6,"no_op"],)"
        R"([7,["00F1","9"],"SET","k","\n"],[7,"configuration",["0000","00A2"],[]]]})");
}

TEST_CASE("decoding restores the index and term of entries") {
  const auto message = decode_as<from_peer>(append_json(R"([[2,"no_op"],[5,["00F1","1"],"SET","k","v"]])"));
  CHECK(message.from == peer_id);
  CHECK(message.leader == peer_id);
  const auto& entries = std::get<append_request>(message.message).entries;
  REQUIRE(entries.size() == 2);
  CHECK(*entries[0] == raft::entry{{2}, {5}, raft::no_op{}});
  CHECK(*entries[1] == raft::entry{{5}, {6}, encode_request({{"00F1", "1"}, {"SET", "k", "v"}})});
}

TEST_CASE("an entry that is not a request in UTF-8 is sent as base64") {
  for (const auto& [data, text] : {std::pair{raft::entry_data("\xFF"), "/w=="},
                                   {raft::entry_data(), ""},
                                   {encode_request({{}, {"\xFF"}}), "AAAAAAAAAAABAAAAAQAAAP8="}}) {
    append_request message{{7}, {1}, {3}, {2}, {3}, {}};
    message.entries.push_back(std::make_shared<raft::entry>(raft::entry{{5}, {4}, data}));
    const auto entries = fmt::format(R"([[5,"data","{}"]])", text);
    CHECK(encoded(message, peer_id, no_replica).ends_with(entries + '}'));
    const auto decoded = std::get<append_request>(decode_as<from_peer>(append_json(entries)).message);
    CHECK(decoded.entries.at(0)->payload == raft::payload(data));
  }
  CHECK(error_kind_of(append_json(R"([[5,"data"]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,"data","?"]])")) == decode_error_kind::out_of_range);
}

TEST_CASE("the largest snapshot chunk fits into a datagram") {
  constexpr auto max = ~std::uint64_t{0};
  for (const std::size_t limit : {16'384U, 65'507U}) {
    const std::string data(fit_to_transport({}, {limit}).chunk_size_limit(), '\0');
    const snapshot_chunk chunk{{max}, {max}, {max}, {max}, std::vector<replica_id>(9), {}, max, data, false};
    CHECK(encoded(chunk, peer_id, no_replica).size() <= limit);
    CHECK(data.size() > limit * 7 / 10);
  }
}

TEST_CASE("a reply that is not UTF-8 is reported as lost") {
  std::string out;
  make_codec().encode(client_reply{client_ok{{"00F1", "1"}, "\xFF"}}, no_replica, out);
  CHECK(out.ends_with(R"("MID":"1","reply_lost":true})"));
}

TEST_CASE("an FFFF or unknown leader hint decodes as no_replica") {
  const auto leader_in = [](std::string_view leader) {
    return decode_as<from_peer>(
               fmt::format(R"({{"src":"0001","dst":"FFFF","leader":"{}","type":"timeout_now","term":1}})",
                           leader))
        .leader;
  };
  CHECK(leader_in("FFFF") == no_replica);
  CHECK(leader_in("0009") == no_replica);
  CHECK(leader_in("00A2") == replica_id{0xA2});
}

TEST_CASE("another replica's hello is ignored") {
  decode_as<ignored_message>(R"({"src":"0001","dst":"FFFF","leader":"FFFF","type":"hello"})");
}

TEST_CASE("numbers must be integers from 0 to 2^64 - 1") {
  const auto commit = [](std::string_view number) {
    return from_peer_json("commit_notice", fmt::format(R"("term":1,"commit":{})", number));
  };
  CHECK(std::get<commit_notice>(decode_as<from_peer>(commit("18446744073709551615")).message).commit.value ==
        ~0ULL);
  CHECK(error_kind_of(commit("18446744073709551616")) == decode_error_kind::out_of_range);
  CHECK(error_kind_of(commit("-1")) == decode_error_kind::out_of_range);
  CHECK(error_kind_of(commit("1.0")) == decode_error_kind::out_of_range);
  CHECK(error_kind_of(commit("\"1\"")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(commit("null")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(commit("01")) == decode_error_kind::malformed);
}

TEST_CASE("terms and indexes from 2^62 are rejected to prevent overflow") {
  const auto error = [](std::uint64_t term) {
    return error_kind_of(from_peer_json("timeout_now", fmt::format(R"("term":{})", term)));
  };
  CHECK(error(std::uint64_t{1} << 62) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json("[]", std::uint64_t{1} << 62)) == decode_error_kind::inconsistent);
  decode_as<from_peer>(
      from_peer_json("timeout_now", fmt::format(R"("term":{})", (std::uint64_t{1} << 62) - 1)));
}

TEST_CASE("a missing or mistyped field causes an error that names it") {
  const auto error = decode_as<decode_error>(from_peer_json("vote_reply", R"("term":1,"granted":true)"));
  CHECK(error.kind == decode_error_kind::missing_field);
  CHECK(error.text == R"("vote_reply" from "0001": "commit" is missing)");
  CHECK(error_kind_of(from_peer_json("vote_reply", R"("term":1,"granted":1,"commit":0)")) ==
        decode_error_kind::wrong_type);
  CHECK(error_kind_of(R"({"src":"0001","dst":"0000","type":"timeout_now","term":1})") ==
        decode_error_kind::missing_field);
}

TEST_CASE("entries with inconsistent terms are rejected") {
  decode_as<from_peer>(append_json(R"([[2,"no_op"],[2,"no_op"],[5,"no_op"]])"));
  decode_as<from_peer>(append_json(R"([[1,"no_op"]])", 0, 0));
  CHECK(error_kind_of(append_json(R"([[1,"no_op"]])")) ==
        decode_error_kind::inconsistent); // below previous_term
  CHECK(error_kind_of(append_json(R"([[6,"no_op"]])")) == decode_error_kind::inconsistent); // above the term
  CHECK(error_kind_of(append_json(R"([[3,"no_op"],[2,"no_op"]])")) ==
        decode_error_kind::inconsistent); // decreasing
  CHECK(error_kind_of(append_json(R"([[0,"no_op"]])", 0, 0)) == decode_error_kind::inconsistent); // term 0
}

TEST_CASE("malformed entries are rejected") {
  CHECK(error_kind_of(append_json("{}")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json("[5]")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json("[[]]")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json("[[5,5]]")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,"no_op",1]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,"gossip","00F1","1","k"]])")) == decode_error_kind::unknown_type);
  CHECK(error_kind_of(append_json(R"([[5,["00F1"],"SET","k"]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,["00F1","1"]]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,["00F1","1"],"SET",7]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["0001"]]])")) == decode_error_kind::wrong_type);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["1"],[]]])")) == decode_error_kind::out_of_range);
}

TEST_CASE("invalid configurations are rejected by the JSON codec") {
  decode_as<from_peer>(append_json(R"([[5,"configuration",["0001","0002"],["0000"]]])"));
  CHECK(error_kind_of(append_json(R"([[5,"configuration",[],["0001"]]])")) ==
        decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["0002","0001"],[]]])")) ==
        decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["0001","0001"],[]]])")) ==
        decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["0001"],["0001"]]])")) ==
        decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json(R"([[5,"configuration",["FFFF"],[]]])")) ==
        decode_error_kind::inconsistent);
}

TEST_CASE("messages that contradict Raft are dropped") {
  const auto dropped = [](std::string_view type, std::string_view fields) {
    return error_kind_of(from_peer_json(type, fields)) == decode_error_kind::inconsistent;
  };
  CHECK(dropped("vote_request", R"("term":0,"last_index":0,"last_term":0,"transfer":false)"));
  CHECK(dropped("vote_request", R"("term":2,"last_index":1,"last_term":0,"transfer":false)"));
  CHECK(dropped("vote_request", R"("term":2,"last_index":0,"last_term":1,"transfer":false)"));
  CHECK(dropped("pre_vote_request", R"("term":2,"last_index":1,"last_term":3)"));
  CHECK(dropped("pre_vote_reply", R"("term":0,"campaign":0,"granted":true,"lead":"FFFF")"));
  CHECK(dropped("vote_reply", R"("term":0,"granted":true,"commit":0)"));
  CHECK(dropped("append_accepted", R"("term":0,"sequence":1,"match":1)"));
  CHECK(dropped("append_rejected", R"("term":1,"sequence":1,"conflict_term":0,"conflict_index":0)"));
  CHECK(dropped("append_rejected", R"("term":1,"sequence":1,"conflict_term":2,"conflict_index":1)"));
  CHECK(dropped("timeout_now", R"("term":0)"));
  CHECK(dropped("snapshot_reply", R"("term":0,"sequence":1,"next_offset":0,"match":0)"));
  CHECK(error_kind_of(append_json("[]", 0, 1)) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json("[]", 1, 0)) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(append_json("[]", 1, 6)) == decode_error_kind::inconsistent);
  CHECK(dropped("append_request", R"("term":5,"sequence":9,"previous_index":18446744073709551615,)"
                                  R"("previous_term":2,"commit":3,"entries":[[5,"no_op"]])"));
}

TEST_CASE("inconsistent snapshot chunks are rejected") {
  const auto chunk = [](int last_index, int last_term, std::string_view voters, std::string_view offset) {
    return from_peer_json("snapshot_chunk",
                          fmt::format(R"("term":5,"sequence":1,"last_index":{},"last_term":{},"voters":{},)"
                                      R"("learners":[],"offset":{},"data":"AP8=","done":true)",
                                      last_index, last_term, voters, offset));
  };
  decode_as<from_peer>(chunk(1, 1, R"(["0001"])", "18446744073709551613"));
  CHECK(error_kind_of(chunk(0, 0, R"(["0001"])", "0")) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(chunk(1, 6, R"(["0001"])", "0")) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(chunk(1, 1, R"(["0002","0001"])", "0")) == decode_error_kind::inconsistent);
  CHECK(error_kind_of(chunk(1, 1, R"(["0001"])", "18446744073709551614")) == decode_error_kind::inconsistent);
}

TEST_SUITE_END();
