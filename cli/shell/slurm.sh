# shellcheck shell=bash disable=SC2034
# Slurm. The other files use only these batch_* functions, which htcondor.sh has too, and Slurm's names for a job's states.

# Whether this is a cluster of Muster's, which launches workers and does not mind frequent queries.
batch_is_managed() { grep -qsx ClusterName=muster "${SLURM_CONF:-/etc/slurm/slurm.conf}"; }

# Prints the cluster's name, which tells its runs from those of another cluster with the same home.
batch_cluster_name() {
  cat /etc/muster-cluster 2>/dev/null && return
  { grep -is '^ClusterName' "${SLURM_CONF:-/etc/slurm/slurm.conf}" || timeout 10 scontrol show config 2>/dev/null || true; } |
    awk -F '[= \t#]+' 'tolower($1) == "clustername" { print tolower($2) }'
}

# Reports each size of `node`: CPUs, MiB and generic resources. Those yet to be launched are listed only with --future.
batch_report_sizes() {
  { scontrol --future --oneliner show nodes 2>/dev/null || true; } | awk '/^NodeName=/ {
    split("", field); for (i = 1; i <= NF; i++) { at = index($i, "="); field[substr($i, 1, at - 1)] = substr($i, at + 1) }
    print "muster\tnode\t" field["CPUTot"] "\t" field["RealMemory"] "\t" field["Gres"] }' | sort -u
}

# Reports what would keep a job waiting forever: a home that is `unshared`, or the size of each `node`. Slurm checks sizes itself.
batch_report_site() { :; }

# batch_submit OPTION…: submits job.sh of the run in the current folder, and prints its ID.
batch_submit() {
  local output=(--output=stdout --error=stderr --open-mode=append)
  [[ ! -e values ]] || output=(--output=logs/%a --error=logs/%a --open-mode=truncate)
  if batch_is_managed; then output+=(--comment=muster-run); fi
  env -u LC_ALL sbatch --parsable "$@" "--chdir=$PWD" "${output[@]}" job.sh "$PWD" | grep -E '^[0-9]+(;|$)' | cut -d';' -f1
}

# Reports what a rejected job could have requested.
batch_report_choices() {
  report partitions "$(sinfo --noheader --format=%R | sort -u | paste -sd' ')"
  report accounts "$(timeout 10 sacctmgr --noheader --parsable2 show associations "user=$USER" format=account | sort -u | paste -sd' ')"
  report array-size "$(scontrol show config | awk '$1 == "MaxArraySize" { print $3 }')"
} 2>/dev/null

# batch_warm_up RUN OPTION…: submits an empty job, for which the cluster launches a worker.
batch_warm_up() {
  sbatch "${@:2}" "--job-name=warm-up-$1" --comment=muster-run --time=1 --deadline=now+1hour --chdir=/ --output=/dev/null --wrap=true
}
batch_end_warm_up() { scancel "--user=$USER" "--name=warm-up-$1"; }

# squeue for one job. Prints nothing for a job that Slurm has forgotten, and fails if Slurm does not respond.
slurm_queue() {
  local lines
  if lines=$(SLURM_BITSTR_LEN=0 squeue --noheader "--jobs=$1" "${@:2}" 2>&1); then echo "$lines"; else [[ $lines == *'Invalid job id'* ]]; fi
}

# A cluster of Muster's gives these reasons until it has launched the workers. Elsewhere, they are final.
slurm_reason() {
  case $1 in
    PartitionConfig | PartitionNodeLimit) batch_is_managed || set -- BadConstraints ;;
  esac
  echo "$1"
}

# batch_status ID RUN: prints STATE|NODE|REASON. IDs can repeat, so the job's folder must match too.
batch_status() {
  local line state node reason folder
  line=$(slurm_queue "$1" --states=all '--format=%T|%N|%r|%Z') || return
  IFS='|' read -r state node reason folder <<<"${line##*$'\n'}"
  if [[ ${folder##*/} != "$2" ]]; then
    line=$(timeout 10 sacct --noheader --parsable2 --allocations "--jobs=$1" --format=State,NodeList,WorkDir 2>/dev/null) || line=
    IFS='|' read -r state node folder <<<"${line##*$'\n'}"
    reason=
    [[ ${folder##*/} == "$2" && $state != RUNNING && $state != PENDING ]] || state=UNKNOWN node=
  fi
  echo "${state%% *}|$node|$(slurm_reason "$reason")"
}

# batch_count_tasks ID RUN: prints PENDING RUNNING REASON for an array. Pending tasks are listed as in 1,5-99:2%10.
batch_count_tasks() {
  local line pending running reason
  line=$(slurm_queue "$1" '--format=%T|%K|%r|%Z' | awk -F'|' -v run="$2" '
    !index($0, run) || $1 ~ /^(COMPLETED|FAILED|CANCELLED|TIMEOUT|OUT_OF_MEMORY|NODE_FAIL)$/ { next }
    $1 != "PENDING" { running++; next }
    {
      reason = $3; sub(/%.*/, "", $2)
      for (i = split($2, ranges, ","); i > 0; i--) {
        n = split(ranges[i], part, /[-:]/)
        pending += n == 1 ? 1 : int((part[2] - part[1]) / (n == 3 ? part[3] : 1)) + 1
      }
    }
    END { print pending + 0, running + 0, reason }') || return
  read -r pending running reason <<<"$line"
  echo "$pending $running $(slurm_reason "$reason")"
}

# Prints why Slurm ended a job, if its log says so. Without cgroups or accounting, that is the only record.
batch_state_from_log() {
  case $(tail -c 4000 "$1" 2>/dev/null | grep -a 'slurmstepd\|error:' | tr -d '\0') in
    *'xceeded job memory limit'* | *'exceeded memory limit'* | *oom[-_]kill*) echo OUT_OF_MEMORY ;;
    *'DUE TO TIME LIMIT'*) echo TIMEOUT ;;
    *'CANCELLED AT'*) echo CANCELLED ;;
  esac
}

# Prints the CPU seconds and the peak KiB of what a job started through srun, or nothing without accounting. A step that
# ends before Slurm's first sample has no peak.
batch_step_usage() {
  { timeout 10 sacct --noheader --parsable2 --units=K "--jobs=$1" --format=JobID,JobName,TotalCPU,MaxRSS 2>/dev/null || true; } | awk -F'|' '
    $1 ~ /\.[0-9]+$/ && $2 != "muster-setup" && ($4 != "" || $3 ~ /[1-9]/) {
      n = split($3, time, /[-:]/); cpu += time[n] + 60 * time[n - 1] + 3600 * time[n - 2] + 86400 * time[n - 3]
      if ($4 + 0 > peak) peak = $4 + 0
      found = 1
    }
    END { if (found) print cpu, peak + 0 }'
}

batch_cancel() { scancel "$1"; }
batch_cancel_pending() { scancel --state=PENDING "$1"; }
# batch_signal ID NAME. scancel would keep retrying for a job that has not started.
batch_signal() { timeout 10 scancel --state=RUNNING --batch "--signal=$2" "$1"; }
# Prints the working folders of the user's jobs.
batch_list_folders() { squeue "--user=$USER" --noheader --format=%Z; }

# batch_attach ID NODE: starts the session of the run in the current folder inside its job, on this terminal.
batch_attach() {
  SLURM_OVERLAP=1 srun --quiet "--jobid=$1" "--nodelist=$2" --nodes=1 --ntasks=1 --mpi=none --pty bash "$PWD/job.sh" "$PWD" session
}

# Prints the ID, user, state, times of submission and start, workers, reason and name of everybody's jobs.
# A name may have line breaks, but is cut too short to pass for another job.
batch_list_queue() {
  SLURM_TIME_FORMAT=%s squeue --noheader --sort=-p,i --format=$'%i\t%u\t%T\t%V\t%S\t%N\t%r\t%24j' | awk 'length > 24'
}

# Prints the owner of each job.
batch_list_owners() { squeue --noheader --format=%u; }

# Without sudo, this cancels only the user's own jobs.
batch_cancel_all() { squeue --noheader --format=%F | sort -u | xargs -r sudo -n scancel || scancel "--user=$USER"; }

# The rest is called inside a job.

batch_describe_job() {
  job_id=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID} task_index=$SLURM_ARRAY_TASK_ID attempt=${SLURM_RESTART_COUNT:-0}
  node_name=$SLURMD_NODENAME node_count=${SLURM_JOB_NUM_NODES:-1}
  job_cpus=$((SLURM_CPUS_ON_NODE * node_count)) job_mib=${SLURM_MEM_PER_NODE:-$((SLURM_MEM_PER_CPU * SLURM_CPUS_ON_NODE))}
}

# Whether a folder is known to be this job's alone, and deleted with it.
batch_is_temporary() { false; }

batch_on_each_node() {
  # Slurm exports the first worker's HOSTNAME, which bash would keep on the others.
  env -u HOSTNAME srun --quiet --job-name=muster-setup --mpi=none "--nodes=$node_count" "--ntasks=$node_count" --ntasks-per-node=1 "$@"
}

# Makes the job look as if it had been submitted from the current folder, where many batch scripts change to.
batch_enter_folder() { export SLURM_SUBMIT_DIR=$PWD SLURM_EXPORT_ENV=ALL; }

# Prints the file name for the pattern of an #SBATCH --output line.
batch_expand_name() {
  local rest=$1
  local -A fields=([j]=$SLURM_JOB_ID [J]=$SLURM_JOB_ID [A]=$job_id [a]=$task_index [x]=$SLURM_JOB_NAME [u]=$USER [N]=$node_name [%]=%)
  while [[ $rest =~ ^([^%]*)%([0-9]*)(.)(.*)$ ]]; do
    printf %s "${BASH_REMATCH[1]}"
    printf "%${BASH_REMATCH[2]}s" "${fields[${BASH_REMATCH[3]}]:-0}" | tr ' ' 0
    rest=${BASH_REMATCH[4]}
  done
  echo "$rest"
}
