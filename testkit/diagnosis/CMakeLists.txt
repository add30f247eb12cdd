# Checks Raft's rules on the messages of any replica. No socket, clock or thread.
troupe_library(troupe_diagnosis
  SOURCES
    advice.cpp
    analysis.cpp
    election_rules.cpp
    finding.cpp
    grades.cpp
    log_rules.cpp
    message_body.cpp
    name_hints.cpp
    protocol.cpp
    provocations.cpp
    provoker.cpp
    raft_run.cpp
    recognize.cpp
    transcript.cpp
    type_profile.cpp
  PUBLIC troupe_course
  PRIVATE troupe_rapidjson)
