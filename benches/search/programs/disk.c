// Files of checksummed records. Each begins with a mark, and only the file `log` grows.
//
// A disk error ends the process. A program rewrites its log at startup, because what it has read may not be durable:
// after a failed sync, even another sync does not save it.
//
// Under DYNAMIC, a header before the mark counts the durable records, which tells damage from a torn append. It costs a
// second sync for each append. A server with a damaged file refuses to start.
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
    for (size_t done = 0, size = count * sizeof(Record); done < size;) {
        ssize_t written = write(fd, (char *)sealed.at + done, size - done);
        if (written < 0) return false;
        if (bug("ignores-short-write")) break;
        done += written;
    }
    return true;
}

// Counts the records up to the file's offset.
static bool write_header(int fd) {
    Record header = {.index = lseek(fd, 0, SEEK_CUR) / sizeof header - 1};
    header.checksum = checksum(header);
    return pwrite(fd, &header, sizeof header, 0) == sizeof header;
}

static void apply_header(const char *name, Records *records) {
    int durable = records->count ? records->at[0].index : 0;
    if (bug("damage-ends-log") && !strcmp(name, "log")) durable = MIN(durable, records->count - 1);
    if (durable < 1 || durable >= records->count) die("%s is damaged", name);
    records->count = durable;
    memmove(records->at, records->at + 1, records->count * sizeof(Record));
}

static bool is_intact(const char *name, Record record) {
    return record.checksum == checksum(record) || (bug("snapshot-unchecked") && !strcmp(name, "snapshot"));
}

// Returns the records before the first torn one, or an empty mark if there are none.
Records read_file(const char *name) {
    Records records = {0};
    FILE *file = fopen(name, "r");
    if (!file && errno != ENOENT) die("cannot open %s: %m", name);
    if (file) {
        Record record;
        size_t size;
        while ((size = fread(&record, 1, sizeof record, file)) == sizeof record && is_intact(name, record))
            push(&records, record);
        if (ferror(file) && !bug("read-error-is-empty")) die("cannot read %s: %m", name);
        if (size && bug("torn-tail-is-fatal")) die("%s has an incomplete record", name);
        fclose(file);
        if (DYNAMIC) apply_header(name, &records);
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
    if (DYNAMIC) lseek(fd, sizeof(Record), SEEK_SET);
    bool saved = write_records(fd, &mark, 1) && write_records(fd, records.at, records.count);
    saved = saved && (!DYNAMIC || write_header(fd)) && !(sync && fsync(fd));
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
    log_fd = open("log", DYNAMIC ? O_WRONLY : O_WRONLY | O_APPEND);
    if (log_fd < 0) die("cannot open the log: %m");
    if (DYNAMIC) lseek(log_fd, 0, SEEK_END);
}

bool try_append_log(const Record *records, int count) { return write_records(log_fd, records, count); }

void append_log(const Record *records, int count) {
    if (!try_append_log(records, count)) die("cannot append to the log: %m");
}

void sync_log(void) {
    if (fdatasync(log_fd) && !bug("ignores-sync-error")) die("cannot sync the log: %m");
    if (DYNAMIC && (!write_header(log_fd) || fdatasync(log_fd))) die("cannot save the log's header: %m");
}
