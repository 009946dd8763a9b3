// Waits in every way that Linux has, each in a process of its own, and exits with 1 unless each wait lasts at least as
// long as it should on the clocks of the process, and less than that on the kernel's.
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define S 20
#define CHECK(c) do { if (!(c)) { fprintf(stderr, "line %d: %s\n", __LINE__, #c); exit(1); } } while (0)

static struct timespec span = {S, 0};
static struct epoll_event event;
static char byte[8];

static double seconds(struct timespec t) { return t.tv_sec + t.tv_nsec / 1e9; }
static double seen(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return seconds(t); }
static double real(void) { struct timespec t; syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &t); return seconds(t); }
static struct timespec deadline(int clock) { struct timespec t; clock_gettime(clock, &t); t.tv_sec += S; return t; }
static void ignore(int signal) { (void)signal; }

static void count(void *cleanups) { ++*(int *)cleanups; }
static void child_exits_after(int seconds) { if (!fork()) _exit(sleep(seconds)); }

static useconds_t nap;
static void *sleep_until_cancelled(void *cleanups) {
  pthread_cleanup_push(count, cleanups);
  for (;;) usleep(nap);
  pthread_cleanup_pop(0);
}

static void wait_in(int way) {
  struct timespec real_time = deadline(CLOCK_REALTIME), monotonic = deadline(CLOCK_MONOTONIC), left;
  struct timeval value = {S, 0};
  struct itimerspec timer = {.it_value = span};
  pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
  sigset_t none;
  sem_t semaphore;
  timer_t id;
  int fd, word = 0, pair[2];
  socklen_t size = sizeof value;
  sigemptyset(&none);
  signal(SIGALRM, ignore);
  switch (way) {
  case 0: CHECK(syscall(SYS_nanosleep, &span, 0) == 0); break;
  case 1: CHECK(clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &monotonic, 0) == 0); break;
  case 2: CHECK(clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &real_time, 0) == 0); break;
  case 3: CHECK(poll(0, 0, S * 1000) == 0); break;
  case 4: CHECK(ppoll(0, 0, &span, &none) == 0); break;
  case 5: CHECK(epoll_wait(epoll_create1(0), &event, 1, S * 1000) == 0); break;
  case 6: CHECK(epoll_pwait(epoll_create1(0), &event, 1, S * 1000, &none) == 0); break;
  case 7: CHECK(select(0, 0, 0, 0, &value) == 0 && value.tv_sec == 0); break;
  case 8: CHECK(syscall(SYS_select, 0, 0, 0, 0, &value) == 0 && value.tv_sec == 0); break;
  case 9: CHECK(syscall(SYS_futex, &word, 0, 0, &span) == -1 && errno == ETIMEDOUT); break;
  case 10: pthread_mutex_lock(&mutex); CHECK(pthread_cond_timedwait(&condition, &mutex, &real_time) == ETIMEDOUT); break;
  case 11: sem_init(&semaphore, 0, 0); CHECK(sem_clockwait(&semaphore, CLOCK_MONOTONIC, &monotonic) == -1); break;
  case 12: CHECK(sigtimedwait(&none, 0, &span) == -1 && errno == EAGAIN); break;
  case 13: alarm(3 * S); CHECK(alarm(S) > 2 * S); pause(); break;
  case 14: setitimer(ITIMER_REAL, &(struct itimerval){.it_value = value}, 0); pause(); break;
  case 15: timer_create(CLOCK_MONOTONIC, 0, &id); timer_settime(id, 0, &timer, 0); pause(); break;
  case 16:
    timer = (struct itimerspec){.it_interval = {7, 0}, .it_value = monotonic};
    fd = timerfd_create(CLOCK_MONOTONIC, 0);
    CHECK(timerfd_settime(fd, TFD_TIMER_ABSTIME, &timer, 0) == 0 && read(fd, byte, 8) == 8);
    CHECK(timerfd_gettime(fd, &timer) == 0 && timer.it_interval.tv_sec == 7);
    break;
  case 17:
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    value.tv_sec += 1; // The kernel counts this timeout in ticks.
    setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &value, size);
    CHECK(getsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &value, &size) == 0 && value.tv_sec == S + 1);
    CHECK(read(pair[0], byte, 1) == -1 && errno == EAGAIN);
    break;
  case 18: // An interrupted sleep continues with the time that is left.
    alarm(1);
    for (left = span; nanosleep(&left, &left) == -1;) CHECK(errno == EINTR);
    break;
  case 19:
    CHECK(nanosleep(&(struct timespec){0, 1000000000}, 0) == -1 && errno == EINVAL);
    CHECK(labs(time(0) - (real_time.tv_sec - S)) < S && gettimeofday(&value, 0) == 0 && value.tv_sec >= real_time.tv_sec - S - 1);
    sleep(S);
    break;
  case 20: // An ignored signal does not end a wait.
    for (int after = 1; after < S; after += 3) child_exits_after(after);
    CHECK(epoll_wait(epoll_create1(0), &event, 1, S * 1000) == 0);
    break;
  case 21:
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    value.tv_sec += 1;
    setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &value, size);
    child_exits_after(S / 4);
    CHECK(recv(pair[0], byte, 1, 0) == -1 && errno == EAGAIN);
    break;
  case 22: // Cancellation unwinds the stack: of a thread that sleeps, and of one that is about to, or has just woken.
    for (int round = 1; round <= 50; round++) {
      pthread_t thread;
      nap = round % 5 ? 0 : 100000000;
      pthread_create(&thread, 0, sleep_until_cancelled, &word);
      usleep(S * 1000000 / 50);
      CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, 0) == 0 && word == round);
    }
    break;
  case 23: // Processor time is not faster.
    timer_create(CLOCK_PROCESS_CPUTIME_ID, 0, &id);
    timer_settime(id, 0, &(struct itimerspec){.it_value = {0, 500000000}}, 0);
    while (clock() < CLOCKS_PER_SEC / 20) {}
    CHECK(timer_gettime(id, &timer) == 0 && timer.it_value.tv_sec == 0 && timer.it_value.tv_nsec > 0);
    sleep(S);
    break;
  }
}

int main(void) {
  int failed = 0, status;
  for (int way = 0; way < 24; way++) {
    if (fork()) continue;
    double began = seen(), really_began = real();
    wait_in(way);
    double took = seen() - began, really_took = real() - really_began;
    fprintf(stderr, "%d: %.3f s, really %.3f s\n", way, took, really_took);
    exit(took < S || really_took >= S);
  }
  while (wait(&status) > 0) failed |= status != 0;
  return failed;
}
