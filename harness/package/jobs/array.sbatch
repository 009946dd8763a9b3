#!/bin/sh
# A search or a crash test as a job array of Slurm. All machines must have `ordeal`, the target and the folder OUT.
#
#     sbatch array.sbatch OUT search --target ./mine --budget 4h
#     sbatch array.sbatch OUT crash-test --target ./mine --budget 4h
#     sbatch --array=3,7 array.sbatch OUT ...      continues these parts
#     ordeal merge OUT/*
#
# Options of sbatch override these lines. The time limit must exceed the budget by more than a tenth.
#SBATCH --job-name=ordeal
#SBATCH --array=1-20
#SBATCH --cpus-per-task=4
#SBATCH --mem=8G
#SBATCH --time=5:00:00
#SBATCH --requeue
#SBATCH --open-mode=append
set -eu

case ${SLURM_ARRAY_TASK_ID:+${2-}} in
search | crash-test) out=$1 command=$2 && shift 2 ;;
*) echo "usage: sbatch array.sbatch OUT search|crash-test ARGUMENT..." >&2 && exit 2 ;;
esac

# Slurm describes only this submission, so the first one notes the whole array for later ones.
first=$SLURM_ARRAY_TASK_MIN last=$SLURM_ARRAY_TASK_MAX step=$SLURM_ARRAY_TASK_STEP
if [ ! -e "$out/.parts" ] && [ $(((last - first) / step + 1)) = "$SLURM_ARRAY_TASK_COUNT" ]; then
    mkdir -p "$out" || exit 2
    echo "${ORDEAL_PARTS:-$first-$last:$step}" >"$out/.parts-$SLURM_JOB_ID" || exit 2
    mv "$out/.parts-$SLURM_JOB_ID" "$out/.parts"
fi
[ ! -e "$out/.parts" ] || read -r ORDEAL_PARTS <"$out/.parts"
export ORDEAL_PARTS

exec ordeal "$command" --shard auto --out "$out/$SLURM_ARRAY_TASK_ID" "$@"
