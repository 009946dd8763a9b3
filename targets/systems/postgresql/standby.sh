#!/bin/sh
# Runs beside each node; the second one is promoted if the primary is unreachable: standby.sh INDEX PRIMARY SECONDS
if [ "$1" = 1 ] && [ "$3" != 0 ]; then
    "$(dirname "$0")/promote.py" "$2" "$3" || exit
fi
# The node would end with this process.
exec sleep infinity
