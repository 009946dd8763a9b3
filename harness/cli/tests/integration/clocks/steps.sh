# Runs the three builds of probe.c, and steps their clocks: forward, back to the true time, back, and forward to it again.
# What comes before this defines UNIT_MS, `on NODE PROGRAM ARGS…`, `step SECONDS` and `undo SECONDS`.
YEARS=400000000
ready=0
{
    on n1 dynamic dynamic "$UNIT_MS" &
    on n2 static static "$UNIT_MS" &
    on n3 musl musl "$UNIT_MS" &
    wait
} | {
    while [ $ready -lt 12 ] && read -r _; do
        ready=$((ready + 1))
        case $ready in
        3) step +$YEARS ;;
        6) undo +$YEARS ;;
        9) step -$YEARS ;;
        12) undo -$YEARS ;;
        esac </dev/null >/dev/null
    done
    cat
}
