// A server for Maelstrom that answers each request with its clocks, and with the waits that have ended. It begins
// these waits at its start, each for 100 s. With an argument it prints its clocks, and exits.
#define _GNU_SOURCE
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static struct timespec first_date, date_deadline, monotonic_deadline;
static const struct timespec DURATION = {100, 0};
static char ended[1000];

static double seconds(struct timespec time) { return time.tv_sec + time.tv_nsec / 1e9; }

static struct timespec now(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time;
}

// Exits unless all ways to read the date agree, with and without the vDSO.
static double date(void) {
    struct timespec direct, fast = now(CLOCK_REALTIME), coarse = now(CLOCK_REALTIME_COARSE);
    struct timeval day;
    syscall(SYS_clock_gettime, CLOCK_REALTIME, &direct);
    gettimeofday(&day, NULL);
    long micros = direct.tv_nsec / 1000;
    if (fast.tv_sec != direct.tv_sec || coarse.tv_sec != direct.tv_sec || day.tv_sec != direct.tv_sec) exit(3);
    if (fast.tv_nsec / 1000 != micros || day.tv_usec != micros || time(NULL) != direct.tv_sec) exit(4);
    return seconds(fast);
}

static double uptime(void) { return seconds(now(CLOCK_MONOTONIC)) - 1000; }

static void poll_timerfd(int flags, struct timespec time) {
    int fd = timerfd_create(CLOCK_REALTIME, 0);
    timerfd_settime(fd, flags, &(struct itimerspec){.it_value = time}, NULL);
    poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
}

static void *wait_in_one_way(void *way) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    pthread_mutex_lock(&mutex);
    if (!strcmp(way, "sleep")) nanosleep(&DURATION, NULL);
    if (!strcmp(way, "timerfd")) poll_timerfd(0, DURATION);
    if (!strcmp(way, "monotonic-sleep")) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &monotonic_deadline, NULL);
    if (!strcmp(way, "date-sleep")) clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &date_deadline, NULL);
    if (!strcmp(way, "date-condition")) pthread_cond_timedwait(&condition, &mutex, &date_deadline);
    if (!strcmp(way, "date-timerfd")) poll_timerfd(TFD_TIMER_ABSTIME, date_deadline);
    if (!strcmp(way, "cancel-on-set")) poll_timerfd(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, date_deadline);
    sprintf(ended + strlen(ended), "%s%s@%.0f", *ended ? " " : "", (char *)way, uptime());
    return NULL;
}

int main(int count, char **arguments) {
    if (count > 1) return printf("%s: date %.1f, uptime %.1f\n", arguments[1], date(), uptime()) < 0;
    first_date = date_deadline = now(CLOCK_REALTIME);
    monotonic_deadline = now(CLOCK_MONOTONIC);
    date_deadline.tv_sec += DURATION.tv_sec;
    monotonic_deadline.tv_sec += DURATION.tv_sec;
    char *ways[] = {"sleep", "timerfd", "monotonic-sleep", "date-sleep", "date-condition", "date-timerfd", "cancel-on-set"};
    pthread_t thread;
    for (size_t way = 0; way < sizeof ways / sizeof *ways; way++) pthread_create(&thread, NULL, wait_in_one_way, ways[way]);
    char line[1000], client[20], node[20];
    while (fgets(line, sizeof line, stdin)) {
        sscanf(line, "{\"src\":\"%19[^\"]\",\"dest\":\"%19[^\"]", client, node);
        printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%d,", node, client,
               strstr(line, "\"init\"") ? "init" : "clocks", atoi(strstr(line, "\"msg_id\":") + 9));
        printf("\"clocks\":\"first date %.1f, date %.1f, uptime %.1f\",", seconds(first_date), date(), uptime());
        printf("\"ended\":\"%s\"}}\n", ended);
        fflush(stdout);
        *ended = 0;
    }
}
