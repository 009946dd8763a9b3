// probe NAME UNIT_MS: waits in every way while the wall clock is stepped four times by years, and prints how each wait
// ended. It never sets a clock. Before step N it prints `idle`, waits for the file `go-N` beside the program, and prints
// `ready`. Only the step has a time limit: if it takes more than half a unit, the probe also prints `late`.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <mqueue.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define STEPS 4
#define NS 1000000000L
#define DAY (86400 * NS)
// How long a wait may take to begin, or to end after its deadline.
#define PATIENCE (10 * NS)
#define COUNT(array) (sizeof(array) / sizeof *(array))
// The kernel's numbers, which musl's headers lack.
enum { WAIT = 0, WAIT_BITSET = 9, ON_WALL_CLOCK = 256, FUTEX_WAITV = 449, TO_THREAD = 4 };

struct wait {
  const struct way *way;
  const char *length;
  int begun_after;
  _Atomic int thread;
  _Atomic bool has_ended;
  long span_ns;
  struct timespec span, until;
  char outcome[80];
};

// A way to wait returns an error number.
struct way {
  const char *name;
  int (*wait)(struct wait *);
  clockid_t clock;
  enum { DEADLINE, DURATION } ends_at;
};

static pthread_mutex_t held = PTHREAD_MUTEX_INITIALIZER, inheriting, results = PTHREAD_MUTEX_INITIALIZER;
static pthread_rwlock_t written = PTHREAD_RWLOCK_INITIALIZER;
static mqd_t empty, full;

static struct timespec timespec(long ns) { return (struct timespec){ns / NS, ns % NS}; }
static int error_of(long result) { return result < 0 ? errno : 0; }
static void rest(long ns) { struct timespec left = timespec(ns); while (nanosleep(&left, &left)) {} }
static long now(clockid_t clock) { struct timespec t; clock_gettime(clock, &t); return t.tv_sec * NS + t.tv_nsec; }

static pthread_t start(void *(*work)(void *), void *argument) {
  pthread_t thread;
  pthread_attr_t small;
  pthread_attr_init(&small);
  pthread_attr_setstacksize(&small, 1 << 17);
  if (pthread_create(&thread, &small, work, argument)) abort();
  return thread;
}

static int steps_so_far(void) {
  static long last;
  static int steps = -1;
  pthread_mutex_lock(&results);
  long offset = now(CLOCK_REALTIME) - now(CLOCK_MONOTONIC);
  int seen = steps += labs(offset - last) > DAY;
  last = offset;
  pthread_mutex_unlock(&results);
  return seen;
}

// ---- Until a deadline ----

static int sleep_until(struct wait *w) { return clock_nanosleep(w->way->clock, TIMER_ABSTIME, &w->until, 0); }
static int mutex(struct wait *w) { return pthread_mutex_timedlock(&held, &w->until); }
static int mutex_pi(struct wait *w) { return pthread_mutex_timedlock(&inheriting, &w->until); }
static int rwlock(struct wait *w) { return pthread_rwlock_timedrdlock(&written, &w->until); }
static int semaphore(struct wait *w) { sem_t s; sem_init(&s, 0, 0); return error_of(sem_timedwait(&s, &w->until)); }
static int receive(struct wait *w) { return error_of(mq_timedreceive(empty, &(char){0}, 1, 0, &w->until)); }
static int send_to(struct wait *w) { return error_of(mq_timedsend(full, "", 1, 0, &w->until)); }
static void *idle(void *unused) { pause(); return unused; }
static int join(struct wait *w) { return pthread_timedjoin_np(start(idle, 0), 0, &w->until); }

static int condition(struct wait *w) {
  pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  pthread_condattr_t attributes;
  pthread_cond_t never;
  pthread_condattr_init(&attributes);
  pthread_condattr_setclock(&attributes, w->way->clock);
  pthread_cond_init(&never, &attributes);
  pthread_mutex_lock(&lock);
  return pthread_cond_timedwait(&never, &lock, &w->until);
}

static int c11(struct wait *w) {
  mtx_t lock;
  cnd_t never;
  mtx_init(&lock, mtx_plain);
  cnd_init(&never);
  mtx_lock(&lock);
  return cnd_timedwait(&never, &lock, &w->until) == thrd_timedout ? ETIMEDOUT : 0;
}

static int futex(struct wait *w) {
  return error_of(syscall(SYS_futex, &(int){0}, WAIT_BITSET | ON_WALL_CLOCK, 0, &w->until, 0, -1));
}

static int futexes(struct wait *w) {
  struct { long value; int *word, size, unused; } one = {0, &(int){0}, 2, 0};
  return error_of(syscall(FUTEX_WAITV, &one, 1, 0, &w->until, w->way->clock));
}

// ---- Timers ----

static int read_ticks(int fd, long wanted) {
  for (long ticks; wanted > 0; wanted -= ticks)
    if (read(fd, &ticks, sizeof ticks) < 0) return errno;
  return close(fd);
}

static int armed(struct wait *w, int flags, struct itimerspec times) {
  int fd = timerfd_create(w->way->clock, 0);
  if (timerfd_settime(fd, flags, &times, 0)) abort();
  return fd;
}

static int armed_once(struct wait *w, int flags) {
  return armed(w, TFD_TIMER_ABSTIME | flags, (struct itimerspec){.it_value = w->until});
}

static int timerfd(struct wait *w) { return read_ticks(armed_once(w, 0), 1); }
static int timerfd_cancel(struct wait *w) { return read_ticks(armed_once(w, TFD_TIMER_CANCEL_ON_SET), 1); }

static int timerfd_periodic(struct wait *w) {
  return read_ticks(armed(w, TFD_TIMER_ABSTIME, (struct itimerspec){w->span, timespec(now(w->way->clock))}), 2);
}

static int timerfd_made_relative(struct wait *w) {
  int fd = armed(w, TFD_TIMER_ABSTIME, (struct itimerspec){.it_value = timespec(now(w->way->clock) + 2 * DAY)});
  timerfd_settime(fd, 0, &(struct itimerspec){.it_value = w->span}, 0);
  return read_ticks(fd, 1);
}

static int posix_timer(struct wait *w, int flags, struct timespec value) {
  struct { long value; int signal, how, thread, unused[11]; } event = {0, SIGUSR1, TO_THREAD, syscall(SYS_gettid), {0}};
  sigset_t wanted;
  int id, signal;
  sigemptyset(&wanted);
  sigaddset(&wanted, SIGUSR1);
  pthread_sigmask(SIG_BLOCK, &wanted, 0);
  if (syscall(SYS_timer_create, w->way->clock, &event, &id)) return errno;
  if (syscall(SYS_timer_settime, id, flags, &(struct itimerspec){.it_value = value}, 0)) return errno;
  return sigwait(&wanted, &signal);
}

static int timer(struct wait *w) { return posix_timer(w, TIMER_ABSTIME, w->until); }
static int timer_for(struct wait *w) { return posix_timer(w, 0, w->span); }

// ---- For a duration ----

static int sleep_for(struct wait *w) { return clock_nanosleep(w->way->clock, 0, &w->span, 0); }
static int futex_for(struct wait *w) { return error_of(syscall(SYS_futex, &(int){0}, WAIT, 0, &w->span)); }
static int polls(struct wait *w) { return error_of(poll(0, 0, w->span_ns / 1000000)); }
static int selects(struct wait *w) { return error_of(pselect(0, 0, 0, 0, &w->span, 0)); }
static int signals(struct wait *w) { return error_of(sigtimedwait(&(sigset_t){0}, 0, &w->span)); }

static int epolls(struct wait *w) {
  return error_of(epoll_wait(epoll_create1(0), &(struct epoll_event){0}, 1, w->span_ns / 1000000));
}

static int in_child(struct wait *w, int (*work)(struct wait *)) {
  int status, child = fork();
  if (!child) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    _exit(work(w));
  }
  waitpid(child, &status, 0);
  return WEXITSTATUS(status);
}

static int epolls_alone(struct wait *w) { return in_child(w, epolls); }
static int futex_alone(struct wait *w) { return in_child(w, futex); }

// ---- Ended by another thread, long before the deadline ----

struct other { sem_t semaphore; int error; };

static void note_cleanup(void *other) { ((struct other *)other)->error = ECANCELED; }
static void ignore(int signal) { (void)signal; }

static void *wait_for_decades(void *argument) {
  struct other *other = argument;
  struct timespec until = timespec(now(CLOCK_REALTIME) + 10000 * DAY);
  pthread_cleanup_push(note_cleanup, other);
  other->error = error_of(sem_timedwait(&other->semaphore, &until));
  pthread_cleanup_pop(0);
  return 0;
}

static int ended(struct wait *w) {
  struct other other = {.error = EINPROGRESS};
  sem_init(&other.semaphore, 0, 0);
  pthread_t thread = start(wait_for_decades, &other);
  rest(w->span_ns);
  if (!strcmp(w->way->name, "posted")) sem_post(&other.semaphore);
  if (!strcmp(w->way->name, "signalled")) pthread_kill(thread, SIGUSR2);
  if (!strcmp(w->way->name, "cancelled")) pthread_cancel(thread);
  pthread_join(thread, 0);
  return other.error;
}

// ---- Other sources of the time ----

static int agrees(struct timespec time) { return labs(time.tv_sec * NS - now(CLOCK_REALTIME)) < DAY ? 0 : ERANGE; }

static int raw_clock(struct wait *w) {
  struct timespec time;
  rest(w->span_ns);
  syscall(SYS_clock_gettime, CLOCK_REALTIME, &time);
  return agrees(time);
}

static int file_time(struct wait *w) {
  struct stat status;
  rest(w->span_ns);
  fstat(syscall(SYS_memfd_create, "", 0), &status);
  return agrees(status.st_mtim);
}

#define WALL CLOCK_REALTIME
// musl turns these deadlines into durations.
#ifdef __GLIBC__
#define BY_LIBRARY DEADLINE
#else
#define BY_LIBRARY DURATION
#endif
static const struct way ways[] = {
    {"clock_nanosleep", sleep_until, WALL},
    {"clock_nanosleep-tai", sleep_until, CLOCK_TAI},
    {"clock_nanosleep-monotonic", sleep_until, CLOCK_MONOTONIC},
    {"clock_nanosleep-relative", sleep_for, WALL, DURATION},
    {"pthread_cond_timedwait", condition, WALL, BY_LIBRARY},
    {"pthread_cond_timedwait-monotonic", condition, CLOCK_MONOTONIC},
    {"pthread_mutex_timedlock", mutex, WALL, BY_LIBRARY},
    {"pthread_mutex_timedlock-inheriting", mutex_pi, WALL},
    {"pthread_rwlock_timedrdlock", rwlock, WALL, BY_LIBRARY},
    {"pthread_timedjoin_np", join, WALL, BY_LIBRARY},
    {"cnd_timedwait", c11, WALL, BY_LIBRARY},
    {"sem_timedwait", semaphore, WALL, BY_LIBRARY},
    {"mq_timedreceive", receive, WALL},
    {"mq_timedsend", send_to, WALL},
    {"futex", futex, WALL},
    {"futex-in-only-thread", futex_alone, WALL},
    {"futex-relative", futex_for, WALL, DURATION},
    {"futex_waitv", futexes, WALL},
    {"timerfd", timerfd, WALL},
    {"timerfd-boottime", timerfd, CLOCK_BOOTTIME},
    {"timerfd-periodic", timerfd_periodic, WALL},
    {"timerfd-made-relative", timerfd_made_relative, WALL, DURATION},
    {"timerfd-cancel-on-set", timerfd_cancel, WALL},
    {"timer_settime", timer, WALL},
    {"timer_settime-relative", timer_for, WALL, DURATION},
    {"poll", polls, WALL, DURATION},
    {"pselect", selects, WALL, DURATION},
    {"sigtimedwait", signals, WALL, DURATION},
    {"epoll_wait", epolls, WALL, DURATION},
    {"epoll_wait-in-only-thread", epolls_alone, WALL, DURATION},
    {"posted", ended, WALL, DURATION},
    {"signalled", ended, WALL, DURATION},
    {"cancelled", ended, WALL, DURATION},
    {"raw-clock_gettime", raw_clock, WALL, DURATION},
    {"file-time", file_time, WALL, DURATION},
};

static struct wait waits[3 * STEPS * COUNT(ways)], *unused = waits;

static void *carry_out(void *argument) {
  struct wait *w = argument;
  long until = now(w->way->clock) + w->span_ns;
  w->span = timespec(w->span_ns);
  w->until = timespec(until);
  w->thread = syscall(SYS_gettid);
  int error = w->way->wait(w), steps = steps_so_far();
  const char *when = now(w->way->clock) < until ? "before" : "after";
  pthread_mutex_lock(&results);
  sprintf(w->outcome, "ended after step %d, %s its deadline, with error %d", steps, when, error);
  pthread_mutex_unlock(&results);
  w->has_ended = true;
  return 0;
}

// Returns the first of the new waits.
static struct wait *begin(const char *length, long span_ns, int steps) {
  for (const struct way *way = ways; way < ways + COUNT(ways); way++) {
    *unused = (struct wait){way, length, steps, .span_ns = span_ns, .outcome = "still waits"};
    start(carry_out, unused++);
  }
  return unused - COUNT(ways);
}

static bool is_asleep(struct wait *w) {
  char path[64], status[64] = "";
  sprintf(path, "/proc/self/task/%d/stat", w->thread);
  int fd = open(path, O_RDONLY);
  if (fd < 0) return false;
  bool sleeps = read(fd, status, sizeof status - 1) > 0 && strstr(status, ") S ");
  close(fd);
  return sleeps;
}

static bool none(struct wait *w) { (void)w; return false; }

// Call it when the short durations have passed.
static bool is_not_due(struct wait *w) {
  if (w->way->ends_at == DURATION) return w->span_ns == DAY;
  return now(w->way->clock) < w->until.tv_sec * NS + w->until.tv_nsec;
}

// Returns when each of the waits from this one on has ended or met the condition. If one does not, its outcome shows it.
static void await(struct wait *w, bool (*is_met)(struct wait *)) {
  for (long limit = now(CLOCK_MONOTONIC) + PATIENCE; w < unused; w++)
    while (!w->has_ended && !(w->thread && is_met(w)) && now(CLOCK_MONOTONIC) < limit) poll(0, 0, 10);
}

// Begins the short waits together with the other probes, so that none has to wait for a slower one.
static void await_the_others(const char *folder, int step) {
  char path[4096];
  snprintf(path, sizeof path, "%s/go-%d", folder, step);
  puts("idle");
  while (access(path, F_OK)) poll(0, 0, 10);
}

static mqd_t queue(void) {
  char name[32];
  sprintf(name, "/probe-%d", getpid());
  mqd_t made = mq_open(name, O_CREAT | O_RDWR, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 1});
  mq_unlink(name);
  return made;
}

int main(int count, char **arguments) {
  if (count != 3) return 2;
  long unit = atol(arguments[2]) * 1000000;
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
  pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
  pthread_mutex_init(&inheriting, &attributes);
  pthread_mutex_lock(&inheriting);
  pthread_mutex_lock(&held);
  pthread_rwlock_wrlock(&written);
  empty = queue();
  mq_send(full = queue(), "", 1, 0);
  sigaction(SIGUSR2, &(struct sigaction){.sa_handler = ignore}, 0);
  setvbuf(stdout, 0, _IOLBF, 0);

  const char *folder = dirname(arguments[0]);
  bool is_late = false;
  for (int steps = steps_so_far(); steps < STEPS; steps++) {
    // Only a step forward ends the long waits, and only a step back prolongs the short ones.
    await(begin("long", DAY, steps), is_asleep);
    await_the_others(folder, steps + 1);
    long began = now(CLOCK_MONOTONIC);
    await(begin("short", unit, steps), is_asleep);
    long all_over = now(CLOCK_MONOTONIC) + unit * 5 / 4;
    rest(unit / 16);
    puts("ready");
    while (steps_so_far() == steps) poll(0, 0, 20);
    // Ordeal sees to these in turn with the waits that the step has changed, so they show how long that takes.
    await(begin("between-steps", unit / 16, steps + 1), none);
    is_late |= now(CLOCK_MONOTONIC) - began > unit / 2;
    while (now(CLOCK_MONOTONIC) < all_over) poll(0, 0, 20);
    await(waits, is_not_due);
  }
  if (is_late) puts("late");
  pthread_mutex_lock(&results);
  for (struct wait *w = waits; w < unused; w++)
    printf("%s %s, %s, begun after step %d: %s\n", w->way->name, arguments[1], w->length, w->begun_after, w->outcome);
  _exit(0);
}
