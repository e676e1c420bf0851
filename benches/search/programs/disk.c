// Files of checksummed records. Each begins with a mark, and only the file `log` grows.
//
// A disk error ends the process. A program rewrites its log at startup, because what it has read may not be durable:
// after a failed sync, even another sync does not save it.
#include "node.h"
#include <fcntl.h>

static int log_fd = -1;

static uint32_t checksum(Record record) {
    int64_t fields[] = {record.kind, record.index, record.term, record.key, record.value, record.expected};
    uint64_t hash = 1;
    for (int i = 0; i < 6; i++) hash = (hash ^ fields[i]) * 0x9e3779b97f4a7c15;
    return hash >> 32;
}

static bool write_records(int fd, const Record *records, int count) {
    static Records sealed;
    sealed.count = 0;
    for (int i = 0; i < count; i++) {
        push(&sealed, records[i]);
        sealed.at[i].checksum = checksum(records[i]);
    }
    ssize_t size = count * sizeof(Record);
    return !count || write(fd, sealed.at, size) == size;
}

// Returns the records before the first torn one, or an empty mark if there are none.
Records read_file(const char *name) {
    Records records = {0};
    FILE *file = fopen(name, "r");
    if (!file && errno != ENOENT) die("cannot open %s: %m", name);
    if (file) {
        Record record;
        size_t size;
        while ((size = fread(&record, 1, sizeof record, file)) == sizeof record && record.checksum == checksum(record))
            push(&records, record);
        if (ferror(file) && !bug("read-error-is-empty")) die("cannot read %s: %m", name);
        if (size && bug("torn-tail-is-fatal")) die("%s has an incomplete record", name);
        fclose(file);
    }
    if (!records.count) push(&records, (Record){0});
    return records;
}

bool try_replace_file(const char *name, Record mark, Records records, bool sync) {
    char temporary[32];
    bool in_place = bug("rewrites-in-place");
    snprintf(temporary, sizeof temporary, in_place ? "%s" : "%s.tmp", name);
    int fd = open(temporary, O_WRONLY | O_CREAT | (bug("leftover-file") ? O_EXCL : O_TRUNC), 0644);
    if (fd < 0) return false;
    bool saved = write_records(fd, &mark, 1) && write_records(fd, records.at, records.count) && !(sync && fsync(fd));
    close(fd);
    if (!saved || (!in_place && rename(temporary, name))) return false;
    if (bug("rename-unsynced")) return true;
    int directory = open(".", O_RDONLY);
    if (fsync(directory)) die("cannot sync the directory: %m");
    close(directory);
    return true;
}

void replace_file(const char *name, Record mark, Records records) {
    if (!try_replace_file(name, mark, records, true)) die("cannot replace %s: %m", name);
}

void rewrite_log(Record mark, Records records) {
    if (log_fd >= 0) close(log_fd);
    replace_file("log", mark, records);
    log_fd = open("log", O_WRONLY | O_APPEND);
    if (log_fd < 0) die("cannot open the log: %m");
}

bool try_append_log(const Record *records, int count) { return write_records(log_fd, records, count); }

void append_log(const Record *records, int count) {
    if (!try_append_log(records, count)) die("cannot append to the log: %m");
}

void sync_log(void) {
    if (fdatasync(log_fd) && !bug("ignores-sync-error")) die("cannot sync the log: %m");
}
