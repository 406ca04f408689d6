#include "walrus/node/memory/memory_report.h"

#include <nlohmann/json.hpp>
#include <string>

#include "walrus/node/admin/admin_source.h"
#include "walrus/node/admin/exposition.h"
#include "walrus/node/memory/memory_manager.h"

namespace walrus::node {
namespace {

// Calls `visit` with the name and the usage of each kind of memory.
template <class Visit>
void for_each_memory_kind(const MemoryManager& memory, const Visit& visit) {
    for (std::size_t index = 0; index < net::kMemoryKinds; ++index) {
        const auto kind = static_cast<net::MemoryKind>(index);
        visit(std::string(memory_kind_name(kind)), memory.budget()->usage(kind));
    }
}

void add_read_cache_metrics(const wal::ReadCacheStats& cache, Exposition& out) {
    out.one("walrus_read_cache_bytes", kGauge, "Memory that the read cache occupies, in bytes.",
            cache.resident_bytes);
    out.one("walrus_read_cache_limit_bytes", kGauge,
            "Size to which the read cache can grow at present, in bytes. It follows the memory "
            "budget and the host's available memory.",
            cache.limit_bytes);
    out.one("walrus_read_cache_miss_bytes_total", kCounter,
            "Bytes that were read from WAL files because the read cache lacked them, including "
            "read-ahead.",
            cache.disk_read_bytes);
}

}  // namespace

void add_memory_metrics(const AdminSource& source, Exposition& out) {
    if (source.memory == nullptr) return;
    const MemoryManager& memory = *source.memory;
    out.one("walrus_memory_budget_bytes", kGauge, "Memory budget of this broker, in bytes.",
            memory.size().bytes);
    out.family("walrus_memory_reserved_bytes", kGauge,
               "Bytes of the memory budget that are reserved for each fixed part of the broker.");
    for (const MemoryReservation& each : memory.plan().reservations)
        out.sample({{"part", std::string(each.part)}}, each.bytes);
    if (memory.read_cache() != nullptr) add_read_cache_metrics(memory.read_cache()->stats(), out);

    const auto by_kind = [&](std::string_view name, std::string_view type, std::string_view help,
                             auto value_of) {
        out.family(name, type, help);
        for_each_memory_kind(memory, [&](const std::string& kind, const net::MemoryUsage& usage) {
            out.sample({{"kind", kind}}, std::invoke(value_of, usage));
        });
    };
    using Usage = net::MemoryUsage;
    by_kind("walrus_memory_used_bytes", kGauge,
            "Bytes of the memory budget that clients use, by kind of use.", &Usage::used_bytes);
    by_kind("walrus_memory_limit_bytes", kGauge,
            "Bytes that clients can use before they have to wait for memory, by kind of use.",
            &Usage::limit_bytes);
    by_kind("walrus_memory_waiting_clients", kGauge,
            "Number of client connections that are waiting for memory, by kind of use.",
            &Usage::waiting);
    by_kind("walrus_memory_waits_total", kCounter,
            "Number of times that a client connection had to wait for memory, by kind of use.",
            &Usage::waits);
    by_kind("walrus_memory_wait_seconds_total", kCounter,
            "Seconds that all client connections together have waited for memory, by kind of use.",
            [](const Usage& usage) { return static_cast<double>(usage.waited_ms) / 1000; });

    std::uint64_t closed = 0;
    for (const Door& door : source.doors) closed += door.server->stats().closed_stalled;
    out.one("walrus_memory_stalled_connections_closed_total", kCounter,
            "Number of client connections that were closed because they made no progress while "
            "other clients waited for their memory.",
            closed);
}

nlohmann::ordered_json memory_json(const AdminSource& source) {
    if (source.memory == nullptr) return nullptr;
    const MemoryManager& memory = *source.memory;
    nlohmann::ordered_json kinds = nlohmann::ordered_json::object();
    std::uint64_t waiting = 0;
    for_each_memory_kind(memory, [&](const std::string& kind, const net::MemoryUsage& usage) {
        kinds[kind] = {{"used_bytes", usage.used_bytes},
                       {"limit_bytes", usage.limit_bytes},
                       {"waiting_clients", usage.waiting}};
        waiting += usage.waiting;
    });
    return {{"budget_bytes", memory.size().bytes},
            {"origin", memory.size().origin},
            {"reserved_bytes", memory.plan().reserved_bytes},
            {"used_bytes", memory.budget()->used_bytes()},
            {"waiting_clients", waiting},
            {"warning", memory.warning()},
            {"kinds", std::move(kinds)}};
}

}  // namespace walrus::node
