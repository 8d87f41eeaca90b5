# shellcheck shell=bash disable=SC2034,SC2016
# The batch_* functions for HTCondor; slurm.sh describes them. A job's ID is its ClusterId.
#
# Other users can read a job's attributes, and a submit file expands $(…). So it has no command, value or variable
# of the user's: start.sh reads those from the run's folder.

# A larger sweep enters the queue gradually, because a schedd limits the jobs of one submission.
MAX_IDLE_TASKS=1000
# A hold that HTCondor has imposed, as at a limit. Nobody would release such a job, so it counts as failed.
HELD_FOR_GOOD='JobStatus == 5 && !member(HoldReasonCode ?: 1, {1, 15, 16})'

batch_is_managed() { [[ -e $MUSTER_CONDOR_CONFIG ]]; }

# Each schedd numbers its own jobs, and the login nodes of a pool may have one each.
batch_cluster_name() {
  cat /etc/muster-cluster 2>/dev/null || condor_config_val SCHEDD_HOST 2>/dev/null || condor_config_val FULL_HOSTNAME
}

condor_report_slots() {
  { timeout 20 condor_status -constraint 'DynamicSlot isnt true' -autoformat:t '"muster"' '"node"' \
    'int(TotalSlotCpus)' TotalSlotMemory 'strcat("gpu:", TotalSlotGPUs ?: 0)' 2>/dev/null || true; } | sort -u
}

# The VM agent lists the workers that can be launched.
batch_report_sizes() { if sed 's/^/muster\tnode\t/' /run/muster-worker-sizes 2>/dev/null; then condor_report_slots; fi; }

batch_report_site() {
  local domains
  if batch_is_managed; then
    grep -q ^FILESYSTEM_DOMAIN "$MUSTER_CONDOR_CONFIG" || report unshared
  else
    domains=$(timeout 20 condor_status -constraint 'DynamicSlot isnt true' -autoformat FileSystemDomain 2>/dev/null) || return 0
    [[ -z $domains ]] || grep -qixF -- "$(condor_config_val FILESYSTEM_DOMAIN)" <<<"$domains" || report unshared
    condor_report_slots
  fi
}

# condor_describe RUN LINE…: prints what the submit files of all jobs have in common.
condor_describe() {
  local default
  default=$(condor_config_val JOB_DEFAULT_REQUESTMEMORY 2>/dev/null) || true
  # HTCondor's own default cannot even install an environment. Workers round requests up to multiples of 128 MiB.
  [[ $default =~ ^[0-9]{4,}$ ]] ||
    echo 'request_memory = 128 * int(RequestCpus * TARGET.TotalSlotMemory / TARGET.TotalSlotCpus / 128)'
  # Some pools enforce the default for the disk too, which is the size of the executable.
  batch_is_managed || [[ $(condor_config_val JOB_DEFAULT_REQUESTDISK 2>/dev/null) != *DiskUsage* ]] || echo 'request_disk = 1G'
  printf '%s\n' 'job_max_vacate_time = 30' "$(cat ~/.config/muster/htcondor.sub 2>/dev/null)" "${@:2}" \
    'executable = /bin/bash' 'transfer_executable = false' 'should_transfer_files = no' "+MusterRun = \"$1\""
}

batch_submit() {
  # As with sbatch, the job gets the variables of this login.
  (umask 077 && unset LC_ALL PWD OLDPWD && export -p >.muster-secrets/login) || return
  {
    condor_describe "${PWD##*/}" "$@"
    printf '%s\n' 'arguments = start.sh $(task)' 'log = events' "initialdir = ${PWD//\$/\$(DOLLAR)}" \
      "periodic_remove = ($HELD_FOR_GOOD) || (\$(run_once:false) && JobStatus == 1 && NumJobStarts > 0)"
    if [[ -e values ]]; then
      cut -z -d' ' -f1 values | tr '\0' '\n' >indexes
      (($(<total) <= MAX_IDLE_TASKS)) || echo "max_idle = $MAX_IDLE_TASKS"
      echo 'queue task from indexes'
    else
      echo queue
    fi
  } >job.sub || return
  condor_submit -terse job.sub | sed -nE 's/^([0-9]+)\.[0-9]+ - .*/\1/p' | grep .
}

batch_report_choices() { :; }

batch_warm_up() {
  { condor_describe "warm-up-$1" "${@:2}" && printf '%s\n' "batch_name = warm-up-$1" 'arguments = -c true' 'initialdir = /' \
    'periodic_remove = time() > QDate + 3600' queue; } | condor_submit
}
batch_end_warm_up() { condor_rm -constraint "MusterRun =?= \"warm-up-$1\""; }

# condor_list ID RUN: prints STATE|NODE|REASON for each task in the queue, and fails if the schedd does not respond.
condor_list() {
  local lines own="ClusterId == $1 && MusterRun =?= \"$2\"" unmatched=NoMatch
  if batch_is_managed; then unmatched=Resources; fi
  lines=$(condor_q -constraint "$own" -autoformat "($HELD_FOR_GOOD) ? \"COMPLETING||held\" :
    JobStatus == 5 ? \"PENDING||JobHeld\" : JobStatus == 3 || JobStatus == 4 ? \"COMPLETING||\" :
    JobStatus == 1 ? strcat(\"PENDING||\", regexp(\"no match|concurrency|quota\", LastRejMatchReason) =?= true ? LastRejMatchReason : \"Resources\") :
    strcat(JobStatus == 7 ? \"SUSPENDED|\" : \"RUNNING|\", splitSlotName(RemoteHost ?: \"\")[1], \"|\")" 2>/dev/null) || return
  # periodic_remove takes up to a minute.
  [[ $lines != *'||held'* ]] || condor_rm -constraint "$own && $HELD_FOR_GOOD" >/dev/null 2>&1 || true
  echo "${lines//no match found/$unmatched}"
}

# Prints PROCESS|STATE|REASON for each task that has left the queue. Unlike the pool's history, a job's log never expires.
condor_read_events() {
  [[ ! -e events ]] || awk '
    /^[0-9]+ \(/ { event = $1 + 0; split($2, id, "."); task = id[2] + 0; line = 0; if (event == 13) held[task] = ""; next }
    ++line == 1 { text = $0; sub(/^\t/, "", text) }
    event == 12 && $1 == "Code" && $2 != 1 && $2 != 15 {
      held[task] = $2 == 46 || $2 == 47 ? "TIMEOUT|" : $2 == 34 || $4 == 102 ? "OUT_OF_MEMORY|" : "FAILED|HTCondor: " text
    }
    line == 1 && event == 5 { print task "|" (text ~ /return value 0\)/ ? "COMPLETED|" : "FAILED|" text) }
    line == 1 && event == 9 {
      print task "|" (held[task] ? held[task] : text ~ /PeriodicRemove/ ? "PREEMPTED|" : text ~ /condor_rm|^\.\.\./ ? "CANCELLED|" : "FAILED|HTCondor: " text)
    }' events
}

batch_status() {
  local line state reason
  line=$(condor_list "$@") || return
  [[ -z $line ]] || { echo "$line" && return; }
  IFS='|' read -r _ state reason <<<"$(condor_read_events)"
  echo "${state:-UNKNOWN}|$(cat started 2>/dev/null)|$reason"
}

batch_count_tasks() {
  local lines unborn=0 own="ClusterId == $1 && MusterRun =?= \"$2\""
  # The tasks that are not in the queue yet are counted first, so that none is missed when it enters.
  if grep -qE '^max_(idle|materialize)' job.sub; then
    unborn=$(condor_q -factory -constraint "$own" -autoformat \
      "JobMaterializePaused =?= 3 ? 0 : $(<total) - (JobMaterializeNextProcId ?: 0)" 2>/dev/null) || return
  fi
  if [[ -e setup-failed ]]; then
    if ((unborn > 0)); then condor_rm "$1"; else condor_rm -constraint "$own && JobStatus == 1"; fi >/dev/null 2>&1 || true
  fi
  lines=$(condor_list "$@") || return
  if [[ -z $lines ]] && ((unborn == 0)); then
    echo "0 0 $(condor_read_events | grep -o -m 1 'HTCondor: .*')"
  else
    # Tasks that are leaving the queue keep the sweep from ending, but most of them may never have run.
    awk -F'|' -v pending="$unborn" '$1 == "PENDING" { pending++; if (!reason) reason = $3; next }
      $1 == "COMPLETING" { leaving = 1; next } NF { running++ }
      END { print pending + 0, running ? running : leaving + 0, reason }' <<<"$lines"
  fi
}

batch_state_from_log() {
  [[ $1 == logs/* ]] || return 0
  condor_read_events | awk -F'|' -v line="$(grep -nx "${1#logs/}" indexes)" '$1 == line - 1 && $2 != "COMPLETED" { print $2 }'
}

batch_step_usage() { :; }
batch_cancel() { condor_rm "$1" >/dev/null; }
# A worker has no access to the queue, so batch_count_tasks does this.
batch_cancel_pending() { :; }
# HTCondor cannot signal a job, so start.sh polls this file.
batch_signal() { echo "$2" >>signals; }
batch_list_folders() { condor_q "$USER" -autoformat Iwd; }

# A job can be reached only some seconds after its start. -auto-retry would pause for 30, and never give up.
batch_attach() {
  local error
  until error=$(condor_ssh_to_job -ssh 'ssh -tt' "$1" true 2>&1 </dev/null); do
    ((SECONDS < 30)) || { echo "muster: a shell needs condor_ssh_to_job, which failed: $error" >&2 && batch_cancel "$1"; return 1; }
    sleep 2
  done
  condor_ssh_to_job -ssh 'ssh -qt' "$1" 'bash start.sh session'
}

# Prints an expression for a job's attribute as one short line.
condor_text() { printf 'replaceall("[[:cntrl:]]", substr(string(%s ?: "-"), 0, 80), "?")' "$1"; }

# A user can set all but a job's ID and owner to any value, including text with line breaks.
batch_list_queue() {
  condor_q -allusers -autoformat:t 'strcat(ClusterId, ".", ProcId)' Owner \
    '{"", "PENDING", "RUNNING", "REMOVED", "COMPLETED", "PENDING", "TRANSFERRING", "SUSPENDED"}[JobStatus]' \
    'ceiling(QDate)' 'ceiling(EnteredCurrentStatus)' "$(condor_text RemoteHost)" \
    'JobStatus == 5 ? "JobHeld" : "Resources"' "$(condor_text '(JobBatchName ?: Cmd)')"
}

batch_list_owners() { condor_q -allusers -autoformat Owner; }
batch_cancel_all() { sudo -n condor_rm -all || condor_rm "$USER"; }

# The rest is called inside a job.

batch_describe_job() {
  local name value
  task_index=$MUSTER_INDEX attempt=0 node_name=$HOSTNAME node_count=1
  [[ -n $_CONDOR_JOB_AD ]] || return 0
  while read -r name _ value; do
    case $name in
      ClusterId) job_id=$value ;;
      NumShadowStarts) attempt=$((value - 1)) ;;
      Cpus) job_cpus=$value ;;
      Memory) job_mib=$value ;;
    esac
  done < <(grep -hE '^(ClusterId|NumShadowStarts|Cpus|Memory) = [0-9]+$' "$_CONDOR_JOB_AD" "$_CONDOR_MACHINE_AD")
}

batch_is_temporary() { [[ -n $_CONDOR_SCRATCH_DIR && $1 -ef $_CONDOR_SCRATCH_DIR$1 ]]; }
batch_enter_folder() { :; }
