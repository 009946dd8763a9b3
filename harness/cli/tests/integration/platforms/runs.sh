# Prints the rows of `doctor`, and then rows of the same form for one real run with each mechanism.
target() {
    mkdir "$1"
    printf '%s\n' "name = '$1'" "workload = 'command'" "nodes = 2" "faults = 'none'" "$2" >"$1/target.toml"
}
node="program = 'sh'
args = ['-c', 'echo >>{data_dir}/log; echo up; exec sleep 600']
ready = { log = 'up' }"
target plain "$node"
target other "$node
user = 'nobody'"
target image "image = '/images:busybox-1'"

# run MECHANISM TARGET FAULT [FLAG...]
run() {
    name=$1 target=$2 load=${3:+"ordeal inject '$3' && ordeal heal"}
    shift 3
    ordeal run --target "./$target" --for 5m --load "${load:-true}" --out "runs/$name" "$@" >output 2>&1 && mark=yes || mark=no
    echo "run $mark $name $(cat output "runs/$name/checks/load.log" 2>/dev/null | tr '\n' ' ')"
}

ordeal doctor | sed 's/^/doctor/'
run sandbox plain ''
run processes plain 'pause(n1)'
run iptables plain 'partition(n1 | n2, reject)'
run fuse plain 'power-loss(n1)' --prepare power-loss
run ptrace plain 'clock-step(n1, 1h)' --prepare clock-step
run packets plain 'duplicate(100%, n1-n2)' --prepare duplicate
run routing plain 'kill(n1, silent)'
run users other 'pause(n1)'
run speed plain 'pause(n1)' --speed 2
run images image ''
