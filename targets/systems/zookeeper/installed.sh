#!/bin/sh
# Fails if no entry of the class path exists: installed.sh CLASSPATH
IFS=:
for entry in $1; do
    [ ! -e "$entry" ] || exit 0
done
echo "ZooKeeper is not in $1; install it, or name its libraries with \`-o 'classpath=FOLDER/lib/*'\`" >&2
exit 1
