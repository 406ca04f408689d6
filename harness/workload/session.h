// LoadSession: the writers and readers of one load, over one or more phases.
//
// Producers, payload streams and journals live as long as the session, so that a writer's records
// are numbered on from phase to phase and one journal covers them all.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/metrics/machine.h"
#include "harness/metrics/paced_clock.h"
#include "harness/scenario/scenario.h"
#include "harness/workload/figures.h"
#include "harness/workload/journal.h"
#include "harness/workload/payload.h"
#include "harness/workload/writer.h"

namespace walrus::harness {

struct SessionPlan {
    std::uint64_t seed = 0;
    std::uint64_t run_id = 0;
    std::uint64_t late_after_ns = 0;
    BlockDevice device;                // Whose counters are read at both ends of a window.
    std::uint32_t slower_percent = 0;  // A deliberate delay (slowed_producer.h).
    // What the machine did meanwhile; looking costs some milliseconds, much of a short window.
    bool watches_machine = true;
};

// One phase: its workload, and who takes part.
struct PhasePlan {
    Workload workload;  // writers, topics, batch and sizes as in the session.
    bool write = true;
    bool read = false;  // workload.readers of them.
    bool until_caught_up = false;
    // The phase is a turn of the gate.  Its window lasts until all its records have been
    // acknowledged and read, and its readers continue from the previous turn.
    bool is_turn = false;
    std::uint64_t interval_ns = 0;  // The interval of the series.  With 0, the duration decides.
};

struct PhaseReport {
    WriteFigures write;
    ReadFigures read;
    std::uint64_t lag_ns = 0;           // Open loop: of the writer that was latest at the end.
    std::vector<std::int64_t> backlog;  // Open loop: records due and not acked, by interval's end.
    std::string first_error;            // Of any writer or reader; "" when all went well.
    std::uint64_t begin_ns = 0;         // When the window began.
};

// run() is called by one thread; it starts and joins a thread per writer and reader.
class LoadSession {
public:
    // Makes the topics and the producers for `workload`.  All arguments outlive the session.
    static Result<std::unique_ptr<LoadSession>> make(System& system, const Workload& workload,
                                                     const SessionPlan& plan, PacedClock& clock);

    // With workload.max_bytes the window ends when that much payload was sent and acknowledged;
    // otherwise after workload.duration_ns.  Without writers it ends when the readers have all.
    Result<PhaseReport> run(const PhasePlan& phase);

    std::uint64_t acknowledged() const;  // Records, in all phases.
    // Those of them that are in the first `topics`.
    std::uint64_t acknowledged_in(std::uint32_t topics) const;
    Journal journal() const;

private:
    // Of cache lines of its own: each writer's thread counts in its journal all the time.
    struct alignas(64) Writer {
        std::unique_ptr<Producer> producer;
        std::unique_ptr<PayloadStream> payload;
        WriterJournal journal;
        WriterPlan plan;
        std::vector<std::uint64_t> phases;  // With which record each one began.
        WriterReport report;
        std::uint64_t finished_ns = 0;
        ProcessTotals thread;  // The totals of its thread when that ended.
    };
    struct Readers;

    LoadSession(System& system, const SessionPlan& plan, PacedClock& clock);

    Window window_for(const PhasePlan& phase, std::uint64_t start_ns) const;
    WriterPlan plan_for(const Workload& workload, std::uint32_t writer, const Window& window,
                        std::uint64_t start_ns) const;
    void collect_writes(const PhasePlan& phase, const Window& window, const LatencySeries& latency,
                        PhaseReport& report) const;
    // Returns the moment at which the work of a turn was complete.
    std::uint64_t end_of_turn(const Window& window, const Readers& readers) const;
    std::vector<std::thread> start_writers(const PhasePlan& phase, const Window& window,
                                           std::uint64_t start_ns, LatencySeries& latency);
    void collect_backlog(PhaseReport& report) const;

    System& system_;
    const SessionPlan plan_;
    PacedClock& clock_;
    std::vector<Writer> writers_;
    std::shared_ptr<Readers> turn_readers_;
    std::uint32_t phases_ = 0;
    bool is_external_ = false;
};

}  // namespace walrus::harness
