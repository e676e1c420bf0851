// The registers, as an array that is sorted by key.
#include "node.h"

Records table;

void push(Records *records, Record record) {
    if (records->count == records->capacity) {
        records->capacity = 2 * records->capacity + 256;
        records->at = realloc(records->at, records->capacity * sizeof record);
        if (!records->at) die("out of memory");
    }
    records->at[records->count++] = record;
}

static int position(int64_t key) {
    int low = 0, high = table.count;
    while (low < high) {
        int middle = (low + high) / 2;
        if (table.at[middle].key < key) low = middle + 1;
        else high = middle;
    }
    return low;
}

Record *lookup(int64_t key) {
    int index = position(key);
    return index < table.count && table.at[index].key == key ? &table.at[index] : NULL;
}

Result execute(Record operation) {
    if (operation.kind == MARK) return (Result){DONE, 0};
    Record *found = lookup(operation.key);
    if (!found && operation.kind != SET) return (Result){MISSING, 0};
    if (operation.kind == GET) return (Result){DONE, found->value};
    if (operation.kind == CAS && found->value != operation.expected) return (Result){DIFFERENT, 0};
    if (!found) {
        int index = position(operation.key);
        push(&table, operation);
        found = &table.at[index];
        memmove(found + 1, found, (table.count - 1 - index) * sizeof *found);
    }
    *found = (Record){.kind = SET, .key = operation.key, .value = operation.value};
    return (Result){DONE, 0};
}

void load_table(const Record *records, int count) {
    table.count = 0;
    for (int i = 0; i < count; i++) execute(records[i]);
}
