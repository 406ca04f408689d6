#include "harness/resilience/faultfs/call_trace.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

// A trace never leaves its host, so numbers are stored as they are in memory.
void visit_call_fields(auto& call, const auto& number, const auto& text) {
    number(call.kind);
    for (auto* field : {&call.file, &call.directory, &call.new_directory, &call.offset, &call.size})
        number(*field);
    number(call.permissions);
    number(call.error);
    number(call.is_short);
    for (auto* field : {&call.path, &call.new_path, &call.data}) text(*field);
}

}  // namespace

std::string_view DiskCall::name() const {
    switch (kind) {
        case CallKind::kCreate: return S_ISDIR(permissions.mode) ? "mkdir" : "create";
        case CallKind::kLink: return "link";
        case CallKind::kRemove: return "remove";
        case CallKind::kRename: return "rename";
        case CallKind::kExchange: return "exchange";
        case CallKind::kSetPermissions: return "chmod";
        case CallKind::kRead: return "read";
        case CallKind::kWrite: return "write";
        case CallKind::kMappedWrite: return "mmap-write";
        case CallKind::kTruncate: return "truncate";
        case CallKind::kAllocate: return "fallocate";
        case CallKind::kFsync:
        case CallKind::kSyncDirectory: return "fsync";
        case CallKind::kFdatasync: return "fdatasync";
        case CallKind::kSyncRange: return "sync-range";
        case CallKind::kSyncAll: return "syncfs";
    }
    return "";
}

std::string DiskCall::signature() const {
    return std::string(name()) + " " + printable(path_pattern(path));
}

std::string path_pattern(std::string_view path) {
    std::string pattern;
    while (!path.empty()) {
        std::size_t size = 0;
        while (size < path.size() && std::isalnum(static_cast<unsigned char>(path[size])) != 0)
            ++size;
        const std::string_view word = path.substr(0, std::max<std::size_t>(size, 1));
        pattern += word.find_first_of("0123456789") == word.npos ? word : "*";
        path.remove_prefix(word.size());
    }
    return pattern;
}

bool is_all_zeros(std::string_view bytes) {
    return bytes.empty() ||
           (bytes[0] == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

std::vector<DiskCall> decode_calls(std::string_view trace) {
    std::size_t at = 0;
    const auto number = [&](auto& value) {
        if (at + sizeof value <= trace.size()) std::memcpy(&value, &trace[at], sizeof value);
        at += sizeof value;
    };
    const auto text = [&](std::string& value) {
        std::size_t size = 0;
        number(size);
        if (at <= trace.size()) value = trace.substr(at, size);
        at += size;
    };
    std::vector<DiskCall> calls;
    for (;;) {
        DiskCall call;
        visit_call_fields(call, number, text);
        if (at > trace.size()) return calls;
        call.trace_end = at;
        calls.push_back(std::move(call));
    }
}

bool CallTrace::end_fault() {
    failing_.reset();
    return has_struck_;
}

int CallTrace::admit(DiskCall& call, pid_t caller) {
    const bool is_traced = call.kind != CallKind::kRead || !read_files_.contains(call.file);
    if (failing_ && failing_->kind == call.kind && failing_->file == call.file) {
        call.error = failing_->error;
    } else if (fault_ && !has_struck_ && is_traced && call.signature() == fault_->signature &&
               fault_->skipped-- == 0) {
        if (fault_->effect == CallFault::Effect::kKill) {
            has_struck_ = caller > 0 && ::kill(caller, SIGKILL) == 0;
            return has_struck_ ? EINTR : 0;
        }
        strike(call);
    }
    if (call.error != 0) append(call);
    return call.error;
}

void CallTrace::strike(DiskCall& call) {
    constexpr std::uint64_t kSectorBytes = 512;
    constexpr std::uint64_t kBlockBytes = 4096;
    has_struck_ = true;
    call.error = fault_->effect == CallFault::Effect::kEio ? EIO : ENOSPC;
    if (call.kind == CallKind::kRead || (call.is_write() && call.error == ENOSPC)) failing_ = call;
    if (fault_->effect != CallFault::Effect::kShortWrite) return;
    // A write of whole sectors may use O_DIRECT, whose remainder must stay aligned.
    const std::uint64_t unit = call.size % kSectorBytes == 0 ? kBlockBytes : 1;
    if (call.size < 2 * unit) return;
    call.size = call.size / 2 / unit * unit;
    if (!call.data.empty()) call.data.resize(call.size);
    call.is_short = true;
    call.error = 0;
}

void CallTrace::append(const DiskCall& call) {
    if (call.kind == CallKind::kRead && !read_files_.insert(call.file).second) return;
    std::string bytes;
    const auto number = [&](const auto& value) {
        bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
    };
    visit_call_fields(call, number, [&](const std::string& value) {
        number(value.size());
        bytes += value;
    });
    if (write_all(file_.get(), bytes)) return;
    // A trace with a gap would blame the system for the missing call.
    std::perror("walrus-faultfs: cannot write the trace");
    ::_exit(1);
}

}  // namespace walrus::harness
