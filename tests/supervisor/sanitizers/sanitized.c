// Makes the mistake that its first argument names. With a second argument it then keeps running.
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int term = INT_MAX;

void apply_entry(int *entry) { *entry = 1; }
void next_term(void) { term++; }
void *reset_term(void *unused) { term = 0; return unused; }

int main(int count, char **words) {
    if (count > 2) usleep(100000);
    if (!strcmp(words[1], "freed")) {
        int *entry = malloc(sizeof *entry);
        free(entry);
        apply_entry(entry);
    } else if (!strcmp(words[1], "overflow")) {
        next_term();
    } else if (!strcmp(words[1], "race")) {
        pthread_t threads[2];
        for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, reset_term, NULL);
        for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    }
    if (count > 2) pause();
}
