# shellcheck shell=bash disable=SC1091
# What HTCondor runs in the run's folder: start.sh [INDEX | session]. It gives job.sh what Slurm would.

# The variables of the submission, except for those that HTCondor sets for the slot, such as its GPUs.
slot=$(unset HOME PATH && export -p)
[[ ! -e .muster-secrets/login ]] || . .muster-secrets/login
eval "$slot"

case $1 in
  session) exec bash "$PWD/job.sh" "$PWD" session ;;
  '')
    # HTCondor would truncate the output with each attempt.
    exec >>stdout 2>>stderr && : >signals || exit
    sent=0
    while sleep 1 && kill -0 $$; do
      mapfile -t -s $sent names <signals
      for name in "${names[@]}"; do kill "-$name" $$; done
      sent=$((sent + ${#names[@]}))
    done >/dev/null 2>&1 &
    ;;
  *) exec >"logs/$1" 2>&1 || exit ;;
esac
MUSTER_INDEX=$1 exec bash "$PWD/job.sh" "$PWD"
