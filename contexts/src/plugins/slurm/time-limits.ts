import { SLURM_CONFIG } from './layout.ts'

/** The longest time limit of a user who is no admin, unless a partition names a longer one. */
const MAX_DAYS = 7

/**
 * Fair share gives a neighbor the next free job slot, so the jobs of users who are no admins have to end. `MaxWall` would
 * strand those that are queued already.
 */
const CHECK_USER_TIME = `local function most_minutes(partitions, uid)
  if not is_limited(uid) then return math.huge end
  local most = ${MAX_DAYS} * 24 * 60
  for _, partition in pairs(partitions) do
    for _, minutes in ipairs({partition.default_time, partition.max_time}) do
      if minutes < slurm.NO_VAL then most = math.max(most, minutes) end
    end
  end
  return most
end

local function check_user_time(job, partitions, uid)
  local most = most_minutes(partitions, uid)
  if job.time_limit == slurm.NO_VAL or job.time_limit <= most then return true end
  if job.time_min > 0 and job.time_min <= most then
    job.time_limit = most
    return true
  end
  slurm.log_user("Your jobs can run for at most %s, so that others get their turn. Request less time. An admin can extend a job.", format_minutes(most))
  return false
end`

/** Slurm would let such a job wait forever. */
const CHECK_PARTITION_TIME = `local function check_partition_time(job, partitions)
  local minutes = math.min(job.time_limit, job.time_min > 0 and job.time_min or math.huge)
  -- A QOS or a reservation can override a partition's limit.
  if job.time_limit == slurm.NO_VAL or job.reservation or qos_of(job) ~= "normal" then return true end
  local longest = nil
  for _, partition in ipairs(partitions_of(job, partitions)) do longest = math.max(longest or 0, partition.max_time) end
  if longest == nil or minutes <= longest then return true end
  slurm.log_user("This partition allows at most %d minutes. Request less time, or choose another partition: see sinfo.", longest)
  return false
end`

/**
 * Slurm refuses a job whose limit is above a `MaxWall`, and does not show those to this script. The database is asked
 * rarely, because slurmctld waits for it.
 */
const READ_MAX_WALL = `local walls = { due = 0, text = "" }

local function max_wall(job, partitions)
  if job.default_account == nil then return math.huge end
  if os.time() >= walls.due then
    local show = "/usr/bin/timeout 2 /usr/bin/sacctmgr -nP 2>/dev/null show "
    local pipe = io.popen(show .. "assoc format=user,account,maxwall;" .. show .. "qos format=name,maxwall")
    local text = pipe and pipe:read("*a") or ""
    if pipe then pipe:close() end
    if text ~= "" then walls.text = text end
    walls.due = os.time() + (text == "" and 60 or 2)
  end
  local applies = { [(job.user_name or "") .. "|" .. (job.account or job.default_account)] = true, [qos_of(job)] = true }
  for _, partition in ipairs(partitions_of(job, partitions)) do applies[partition.qos or ""] = true end
  local least = math.huge
  for name, days, hours, minutes in walls.text:gmatch("([^\\n]*)|(%d-)%-?(%d%d):(%d%d):%d%d") do
    if applies[name] then least = math.min(least, ((tonumber(days) or 0) * 24 + tonumber(hours)) * 60 + tonumber(minutes)) end
  end
  return least
end`

/** A job without `--time` gets the most that its user may have, unless its partition has a `DefaultTime`. */
const SET_TIME = `local function set_time(job, partitions)
  if job.time_limit ~= slurm.NO_VAL then return end
  local of_partitions = slurm.NO_VAL
  for _, partition in ipairs(partitions_of(job, partitions)) do
    of_partitions = math.min(of_partitions, partition.default_time, partition.max_time)
  end
  local minutes = math.min(of_partitions, most_minutes(partitions, job.user_id))
  if minutes >= slurm.NO_VAL then return end
  minutes = math.min(minutes, max_wall(job, partitions))
  if minutes < of_partitions then job.time_limit = minutes end
  slurm.log_user("This job has a time limit of %s.", format_minutes(minutes))
end`

/** The part of `job_submit.lua` that checks and sets time limits. */
export const TIME_LIMITS = `local function format_minutes(minutes)
  if minutes > 1440 and minutes % 1440 == 0 then return string.format("%d days", math.floor(minutes / 1440)) end
  return minutes % 60 == 0 and string.format("%d h", math.floor(minutes / 60)) or string.format("%d min", minutes)
end

local function qos_of(job)
  return (job.qos or "") ~= "" and job.qos or job.default_qos or "normal"
end

local function partitions_of(job, partitions)
  local named, found = set_of(job.partition or ""), {}
  for name, partition in pairs(partitions) do
    if named[name] or (job.partition == nil and partition.flag_default ~= 0) then found[#found + 1] = partition end
  end
  return found
end

${[CHECK_USER_TIME, CHECK_PARTITION_TIME, READ_MAX_WALL, SET_TIME].join('\n\n')}`

/**
 * Returns shell commands that run after slurmctld has started, once for each queue. Up to 0.5.0, a group's partitions got
 * a `DefaultTime` of one day, which Slurm has saved with them. `scontrol` cannot unset it, so it becomes the `MaxTime`.
 */
export function liftSavedDefaultTime(state: string): string {
  return `if [ ! -e ${state}/muster-default-time-lifted ] && partitions=$(timeout 60 sinfo --noheader --all --format='%R %L %l'); then
  echo "$partitions" | while read -r name default most; do
    [ "$default" = 1-00:00:00 ] && ! grep -qiE "^PartitionName=(DEFAULT|$name) .*DefaultTime=" ${SLURM_CONFIG} || continue
    scontrol update "PartitionName=$name" "DefaultTime=$most" || exit
  done && touch ${state}/muster-default-time-lifted
fi`
}
