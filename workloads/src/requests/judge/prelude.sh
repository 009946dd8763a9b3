set -u
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# send NAME METHOD PATH [OPTIONS OF CURL]: keeps the answer in files, and the cookies if $jar is set.
send() {
    name=$1 method=$2 path=$3
    shift 3
    case $path in http://* | https://*) path=${path#*://}; path=${path#*/} ;; esac
    curl --silent --show-error --globoff --noproxy '*' --max-time 30 --request "$method" "$@" \
        ${host:+-H "Host: $host"} \
        --cookie "$dir/cookies" --cookie-jar "$dir/${jar:-unused}" --write-out '%{http_code}' \
        --dump-header "$dir/$name.head" --output "$dir/$name.body" \
        --url "$url/$(printf %s "${path#/}" | sed 's/ /%20/g')" >"$dir/$name.status" || exit 2
}

# succeeded NAME: ends the script if that request was refused, because all later answers would then be alike.
succeeded() {
    [ "$(cat "$dir/$1.status")" -ge 400 ] || return 0
    printf '%s got the status %s, so nothing was tried.\n' "$1" "$(cat "$dir/$1.status")" >&2
    exit 2
}

# values NAME: prints each value in a JSON answer after its path, such as `.items.0.id=7`.
values() {
    grep -osE '"([^"\\]|\\.)*"|[][{},]|[^][{}:,"[:space:]]+' "$dir/$1.body" | awk '
        /^[[{]$/ { list[++depth] = $0 == "["; step[depth] = 0; is_name = !list[depth]; next }
        /^[]}]$/ { depth--; is_name = 0; next }
        /^,$/ { if (list[depth]) step[depth]++; else is_name = 1; next }
        { gsub(/^"|"$/, ""); gsub(/\\"/, "\""); gsub(/\\\//, "/") }
        is_name { step[depth] = $0; is_name = 0; next }
        { path = ""; for (at = 1; at <= depth; at++) path = path "." step[at]; print path "=" $0 }'
}

field() { values "$1" | start="$2=" awk 'index($0, ENVIRON["start"]) == 1 { print substr($0, length(ENVIRON["start"]) + 1); exit }'; }
header() { grep -i "^$2:" "$dir/$1.head" | tail -n 1 | sed 's/^[^:]*: *//' | tr -d '\r'; }
cookie() { name=$2 awk '$6 == ENVIRON["name"] { print $7 }' "$dir/cookies"; }
uuid() { printf '%s' "$key $*" | md5sum | sed -E 's/(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/\1-\2-4\3-a\4-\5/'; }
fresh_key() { key=k$(od -An -N6 -tx1 /dev/urandom | tr -d ' \n'); }

# Encodes `Basic USER:PASSWORD`, as editors do.
basic() {
    case $1 in
    'Basic '*[:\ ]*) printf 'Basic %s' "$(printf %s "${1#Basic }" | sed '/:/!s/ /:/' | base64 | tr -d '\n')" ;;
    *) printf %s "$1" ;;
    esac
}

# show NAME PATH...: prints the status of an answer, and its values at these paths.
show() {
    name=$1
    shift
    printf '%s %s' "$name" "$(cat "$dir/$name.status")"
    for path; do
        values "$name" | sed -E ':again
            s/^([^=]*)\.[0-9]+([.=])/\1.*\2/
            t again' | start="$path=" awk 'index($0, ENVIRON["start"]) == 1 { print " " $0 }' | sort
    done | tr -d '\000-\037\177'
    printf '; '
}
