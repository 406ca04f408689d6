// A library adapter for a correct log of one topic, for states_bench.py.  Each value is a line with
// a checksum.  Any error ends the process.  Usage: bench_store OPEN_MICROSECONDS DATA
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kMaxRecords = 200000, kChecksumBytes = 9 };
static char* values[kMaxRecords];
static long count;

static unsigned checksum(const char* text) {
    unsigned hash = 2166136261U;
    for (; *text != 0; ++text) hash = (hash ^ (unsigned char)*text) * 16777619U;
    return hash;
}

// Returns the start of the value of a key of the request.
static char* field(char* request, const char* quoted_key) {
    char* value = strstr(request, quoted_key) + strlen(quoted_key);
    return value + strspn(value, ": \"");
}

// Reads the log, truncates it after the last intact line, and returns its descriptor.
static int open_log(void) {
    static char buffer[1 << 16];
    FILE* log = fopen("log", "a+");
    if (log == NULL) err(1, "open");
    setvbuf(log, buffer, _IOFBF, sizeof buffer);
    char* line = NULL;
    size_t capacity = 0;
    off_t end = 0;
    ssize_t size = 0;
    while ((size = getline(&line, &capacity, log)) > kChecksumBytes && line[size - 1] == '\n') {
        line[size - 1] = 0;
        if (strtoul(line, NULL, 16) != checksum(line + kChecksumBytes)) break;
        values[count++] = strdup(line + kChecksumBytes);
        end += size;
    }
    const int file = fileno(log);
    if (ferror(log) || (size > 0 && (ftruncate(file, end) != 0 || fsync(file) != 0)) ||
        fsync(open(".", O_RDONLY)) != 0)
        err(1, "recover");
    return file;
}

int main(int argc, char** argv) {
    if (argc != 3 || chdir(argv[2]) != 0) errx(1, "usage: bench_store OPEN_MICROSECONDS DATA");
    usleep((useconds_t)atol(argv[1]));
    const int log = open_log();
    char* request = NULL;
    for (size_t capacity = 0; getline(&request, &capacity, stdin) > 0; fflush(stdout)) {
        const long id = atol(field(request, "\"id\""));
        const char operation = *field(request, "\"op\"");
        if (operation == 'a') {
            char* value = values[count++] = strdup(strtok(field(request, "\"value\""), "\""));
            const int size = snprintf(request, capacity, "%08x %s\n", checksum(value), value);
            if (write(log, request, (size_t)size) != size || fdatasync(log) != 0) err(1, "append");
        }
        printf("{\"id\":%ld,\"ok\":true,\"records\":[", id);
        if (operation == 'r') {
            const long first = atol(field(request, "\"offset\""));
            const long end = first + atol(field(request, "\"limit\""));
            for (long i = first; i < end && i < count; ++i)
                printf("%s{\"offset\":%ld,\"value\":\"%s\"}", i > first ? "," : "", i, values[i]);
        }
        puts("]}");
    }
    return 0;
}
