# Tests what clock faults do in another way on aarch64.
set -ex

# The first reading of a new program is skewed.
ordeal inject 'clock-step(+1y, n1)'
for program in "$PWD/now" "$PWD/thread now" "date +%s"; do
    ahead_s=$(($(ordeal exec n1 -- sh -c "exec $program") - $(date +%s)))
    [ $(((ahead_s + 43200) / 86400)) = 365 ]
done
ordeal heal

# Each proof runs code in these threads. That neither starts the sleep over, nor changes a register.
{ ordeal exec n1 -- "$PWD/thread" vectors || touch lost; } &
{ ordeal exec n1 -- "$PWD/thread" sleep && touch slept; } &
for _ in $(seq 100); do
    [ ! -e slept ] || break
    ordeal inject 'clock-step(+1h, n1)'
    ordeal heal
done
[ -e slept ]
[ ! -e lost ]
