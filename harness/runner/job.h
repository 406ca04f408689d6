// Job: what the parent asks of a child process, and what the child answers.
//
// The child gets one JSON line on standard input and answers with one JSON line on descriptor 3;
// its standard output and error go to a log file.  After the answer of a write job the child holds
// the system open until it reads "stop" (orderly end) or is killed.  Lines that start with
// kProgressMark may come before an answer.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/report/result.h"
#include "harness/scenario/scenario.h"
#include "harness/streams/stream_check.h"
#include "harness/workload/journal.h"

namespace walrus::harness {

inline constexpr int kAnswerDescriptor = 3;
inline constexpr char kProgressMark = '#';

enum class JobKind {
    kWrite,         // Open a fresh directory and run the load.
    kReadBack,      // Open what a writer left, read everything and check it.
    kFloor,         // Measure the device's own floor.
    kServe,         // Start a server, warm it up, and keep it until told to stop.
    kProve,         // Open a fresh directory and do what a resilience scenario says.
    kTurns,         // As kWrite, but the load comes in turns, each when the parent says so.
    kDeleteTopics,  // Delete the topics that an earlier job recorded in the directory.
    kInspect,  // Describe the row's existing topic, or a new topic with the cluster's defaults.
};

// kProve: the scenario as its file has it, and where to write.
struct ProofOrder {
    std::string text;
    std::string path;
    std::vector<Override> overrides;
    std::uint64_t seed = 0;
    std::string history;            // Path of the file.
    std::string logs;               // Directory.
    std::string crash_points = {};  // A part of a crash point search, which replaces the run.
    bool needs_plain_disk = false;  // The system has failed on FUSE in an earlier attempt.
};

// What the parent of a kTurns job writes for each turn, on a line of its own; each has an answer,
// and so has the opening of the system.
struct Turn {
    std::uint64_t duration_ns = 0;
};
std::string turn_line(const Turn& turn);

// The workers that run the clients of a Kafka workload.  Without addresses, the child runs them.
struct Workers {
    std::vector<std::string> addresses;
    std::string token;
};

struct Job {
    JobKind kind = JobKind::kWrite;
    std::string directory;
    SystemSpec system;
    Settings attachment;  // Of a kept server; on top of all other settings.
    Row row;
    std::vector<Row> warm_up_rows;  // kServe: the rows that the server will run.
    std::uint64_t seed = 0;
    std::uint64_t run_id = 0;
    std::uint32_t slower_percent = 0;  // kWrite: a deliberate delay of every append.
    Journal journal;                   // kReadBack.
    bool plain_reads_first = false;    // kReadBack of a scan row: the order of the two passes.
    std::uint64_t duration_ns = 0;     // kFloor, of each of its two halves.
    ProofOrder proof;
    Workers workers;
    std::string hosts_file;         // If it is set, the job starts its nodes on those hosts.
    std::string recorder;           // The directory of the Recorder that profiles the job, or "".
    std::vector<NodePlace> places;  // On a testbed.  The child gets no functions of a place.
    StreamEvidence streams;         // kReadBack of a Kafka workload; its journal is in `journal`.
};

// Returns the settings that the scenario gives the job's system, without those of the attachment.
Settings scenario_settings(const Job& job);

// The answer: `error` or the part that belongs to the kind of job.
struct Answer {
    std::string error;
    WriteFigures write;
    ReadFigures read;
    Journal journal;
    ReadBackFigures read_back;
    FloorResult floor;
    Settings attachment;       // kServe.
    StreamEvidence streams;    // kWrite of a Kafka workload; its journal is in `journal`.
    TopicFacts topic;          // kInspect.
    std::string unverifiable;  // kReadBack: why the verdict proves nothing, or "".
    std::vector<std::string> warnings;
};

void to_json(nlohmann::json& json, const Job& job);
void from_json(const nlohmann::json& json, Job& job);
void to_json(nlohmann::json& json, const Answer& answer);
void from_json(const nlohmann::json& json, Answer& answer);

}  // namespace walrus::harness
