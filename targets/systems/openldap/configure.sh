#!/bin/sh
# Writes slapd.conf, with one `syncrepl` for each other node: configure.sh DIR INDEX IP PEERS CHECKPOINT SESSION_LOG
# It has a schema of its own, and slapd knows where its modules are, so it needs no paths of a distribution.
set -e
mkdir -p "$1/db"
exec >"$1/slapd.conf"
cat <<END
moduleload back_mdb
moduleload syncprov
objectclass ( 2.25.1 NAME 'item' SUP top STRUCTURAL MUST cn MAY description )
serverID $(($2 + 1))
sizelimit unlimited
database mdb
maxsize 1073741824
directory "$1/db"
suffix cn=ordeal
rootdn cn=admin,cn=ordeal
rootpw ordeal
index objectClass,entryCSN,entryUUID,description eq
overlay syncprov
syncprov-checkpoint $5 10
syncprov-sessionlog $6
END
id=0
for peer in $(echo "$4" | tr , ' '); do
    id=$((id + 1))
    [ "$peer" = "$3" ] || echo "syncrepl rid=$id provider=ldap://$peer:3890 searchbase=cn=ordeal bindmethod=simple" \
        "binddn=cn=admin,cn=ordeal credentials=ordeal type=refreshAndPersist retry=\"1 +\" timeout=3" \
        "network-timeout=3 keepalive=3:3:1"
done
case $4 in *,*) echo multiprovider on ;; esac
