// thread now        prints the seconds since 1970, by gettimeofday
// thread sleep      sleeps for two seconds
// thread vectors    keeps a value in a scalable register, and fails once that is lost
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

int main(int count, char **arguments) {
  struct timeval now;
  if (count != 2) return 2;
  if (!strcmp(arguments[1], "now")) return gettimeofday(&now, 0) || printf("%ld\n", now.tv_sec) < 0;
  if (!strcmp(arguments[1], "sleep")) return sleep(2);
  __asm__ volatile(".arch_extension sve; ptrue p1.b; 1: ptest p1, p1.b; b.any 1b" ::: "cc");
  return 1;
}
