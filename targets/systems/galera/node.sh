#!/bin/sh
# Prepares a node, then runs its server: node.sh DATA_DIR ID IP PEERS
PATH=$PATH:/usr/sbin
cd "$1" || exit 1
config=--defaults-file=$1/my.cnf
begin=

if grep -qs 'safe_to_bootstrap: 1' db/grastate.dat && ! grep -q 'seqno: *-1' db/grastate.dat; then
    # All nodes were shut down cleanly, this one last, so it has all transactions and starts the cluster.
    begin=--wsrep-new-cluster
elif [ -e db ]; then
    # After a crash, the position of the last transaction must be recovered from the database.
    begin=$(galera_recovery "$config")
    begin="$begin $("$(dirname "$0")/bootstrap.py" "$3" "$4" "$begin")" || exit 1
elif [ "$2" = n1 ]; then
    # The other nodes copy this node's database.
    mariadb-install-db --no-defaults --datadir="$1/db" --skip-test-db --extra-file="$1/schema.sql" || exit 1
    begin=--wsrep-new-cluster
else
    # A server gives up if it finds no cluster within 30 s, so this waits for n1.
    "$(dirname "$0")/bootstrap.py" "$3" "$4" "" || exit 1
    mkdir db
fi
exec "$(dirname "$0")/supervise.py" "$@" mariadbd "$config" $begin
