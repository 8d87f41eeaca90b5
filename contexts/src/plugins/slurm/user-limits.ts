import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import type { Resource } from '../../resources/resource.ts'
import { SCRIPT_FOLDER, textFile } from './layout.ts'

/** The uids of the users who are no admins. It is read for each job, so that adding a user does not restart slurmctld. */
const LIMITED_USERS = `${SCRIPT_FOLDER}/limited-users`
/** Disk space for the scripts and environments of one user's jobs: 26 KiB for each of the 10,000 that he can queue. */
const MAX_STORED_MIB = 256

/** Plans `LIMITED_USERS`. */
export function limitedUsersFile(users: readonly UserAccount[]): Resource {
  return textFile(
    LIMITED_USERS,
    users.flatMap(({ uid, admin }) => (admin ? [] : String(uid))),
  )
}

/**
 * Returns the part of `job_submit.lua` with the limits on users who are no admins that `sacctmgr` lacks.
 *
 * @param state - Slurm's `StateSaveLocation`
 */
export function userLimitsScript(state: string): string {
  return [IS_LIMITED, checkStoredScript(state)].join('\n\n')
}

const IS_LIMITED = `local function is_limited(uid)
  for _, word in ipairs(read_words("${LIMITED_USERS}")) do
    if tonumber(word) == uid then return true end
  end
  return false
end`

/**
 * Slurm stores a job's script and environment as its own account, so no quota covers them. `max_script_size` applies to
 * admins too, and nothing limits an environment, nor can this script read one. So it measures the stored files.
 *
 * Slurm rebuilds `slurm.jobs` before a call, at most once a second. An older table can point to freed records, so
 * `count_stored` must run in every call, and reads a table only in the first.
 */
function checkStoredScript(state: string): string {
  return `local counted, bytes_by_job, bytes_by_user = nil, {}, {}

local function measure_job(id)
  local bytes = 0
  for _, name in ipairs({"script", "environment"}) do
    local file = io.open(string.format("${state}/hash.%d/job.%d/%s", id % 10, id, name))
    if file then
      bytes = bytes + file:seek("end")
      file:close()
    end
  end
  return bytes
end

local function count_stored()
  if slurm.jobs == counted then return end
  local known = bytes_by_job
  counted, bytes_by_job, bytes_by_user = slurm.jobs, {}, {}
  if #read_words("${LIMITED_USERS}") == 0 then return end
  for _, record in pairs(counted) do
    -- The tasks of an array share their files.
    local id = record.array_job_id > 0 and record.array_job_id or record.job_id
    if bytes_by_job[id] == nil then
      bytes_by_job[id] = known[id] or measure_job(id)
      bytes_by_user[record.user_id] = (bytes_by_user[record.user_id] or 0) + bytes_by_job[id]
    end
  end
end

local function check_stored(job)
  if job.script == nil or (bytes_by_user[job.user_id] or 0) < ${MAX_STORED_MIB} * 1024 * 1024 or not is_limited(job.user_id) then return true end
  slurm.log_user("The scripts and environments of your jobs take more than ${MAX_STORED_MIB} MiB. A job counts until five minutes after its end. Keep data in files, and submit many jobs as one array.")
  return false
end`
}
