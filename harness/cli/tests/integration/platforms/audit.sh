# Runs a correct target and one with a planted bug. Each step waits for the last, so the machine's speed does not matter.
set -e
[ "$(id -u)" != 0 ]
# Two stock-takes that know nothing of each other are a conflict.
steps='
ordeal inject "kill(n2)"
ordeal invoke n1 count [5,1] --key m0
ordeal inject "power-loss(n1)"
ordeal heal 1 --wait
ordeal invoke n2 count [7,2] --key m0
'
for bug in '' last-writer-wins; do
    code=0
    ordeal -v up inventory ${bug:+--bug $bug} --nodes 2 --keys 1 --concurrency 2 --prepare disk --op-timeout 2m --ready-timeout 5m \
        -- sh -ec "$steps" || code=$?
    echo "${bug:-correct}: exit $code"
done
