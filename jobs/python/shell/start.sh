# shellcheck shell=bash disable=SC1091
# Usage: start.sh MODE [RUNNER]
# What HTCondor runs in the run's folder. It gives job.sh the variables and logs that Slurm would.

# What HTCondor sets for the slot, such as its GPUs, overrides the variables of the submission.
slot=$(unset HOME PATH && export -p)
[[ ! -e .muster-secrets/login ]] || source .muster-secrets/login
eval "$slot"

case $1 in
  # HTCondor would truncate the output with each attempt.
  job) exec >>stdout 2>>stderr && : >signals || exit ;;
  runner) exec >"runners/$2" 2>&1 || exit ;;
esac
MUSTER_RUNNER=$2 exec bash program/shell/job.sh "$PWD" "$1"
