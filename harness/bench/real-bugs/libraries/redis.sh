#!/bin/bash
# Asks or tells a server of Redis or Sentinel: redis.sh WHAT IP [PRIMARY]
ip=$2
ask() { timeout 2 redis-cli -h "$ip" "$@"; }
case $1 in
    follow) [[ $ip == "$3" ]] || { ask replicaof "$3" 6379 && ask config rewrite; } ;;
    is-primary) [[ $(ask role) == master* ]] ;;
    is-in-sync) [[ $(ask info replication) =~ master_link_status:up|state=online ]] ;;
    # After a pause, a Sentinel does nothing for 30 s ("tilt").
    can-fail-over) [[ $(ask -p 26379 info sentinel) == *sentinel_tilt:0*status=ok*slaves=2,sentinels=3* ]] ;;
esac
