#!/bin/sh
# Runs one of the tools beside the server's script: admin.sh SERVER DATA_DIR IP TOOL ARGUMENT…
server=$(command -v "$1") home=$2 ip=$3 tool=$4
shift 4
# The tool needs a long name of its own, for which the machine may have no domain.
exec env HOME="$home" RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_CTL_ERL_ARGS="-setcookie main +S 1:1 -name tool$$@127.0.0.1" \
    "$(dirname "$server")/$tool" --longnames --node "rabbit@$ip" "$@"
