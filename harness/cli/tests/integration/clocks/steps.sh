# Runs the three builds of probe.c, and steps their clocks: forward, back to the true time, back, and forward to it again.
# What comes before this defines UNIT_MS, `on NODE PROGRAM ARGS…`, `step SECONDS` and `undo SECONDS`.
YEARS=400000000
all_probes() { read -r _ && read -r _ && read -r _; }
rm -f go-*
{
    on n1 "$PWD/dynamic" dynamic "$UNIT_MS" &
    on n2 "$PWD/static" static "$UNIT_MS" &
    on n3 "$PWD/musl" musl "$UNIT_MS" &
    wait
} | {
    steps=0
    for change in "step +$YEARS" "undo +$YEARS" "step -$YEARS" "undo -$YEARS"; do
        steps=$((steps + 1))
        all_probes && touch go-$steps && all_probes && $change </dev/null >/dev/null
    done
    cat
}
