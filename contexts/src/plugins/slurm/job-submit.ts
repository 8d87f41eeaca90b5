import { TIME_LIMITS } from './time-limits.ts'
import { userLimitsScript } from './user-limits.ts'

/** Where Slurm's `job_submit/lua` plugin reads its script. */
export const JOB_SUBMIT_SCRIPT = '/etc/slurm/job_submit.lua'

/**
 * Returns the script that completes each job as it is submitted.
 *
 * @param state - Slurm's `StateSaveLocation`, which also has the lists that the agent keeps through `DEFAULTS_SCRIPT`
 * @param setsMemory - false if the owner has set a default memory
 */
export function jobSubmitScript(state: string, setsMemory: boolean): string {
  return `local function read_words(path)
  local words, file = {}, io.open(path)
  if file == nil then return words end
  for word in file:read("*a"):gmatch("%S+") do words[#words + 1] = word end
  file:close()
  return words
end

local function read_list(name)
  return read_words("${state}/muster-" .. name)
end

local function set_of(features)
  local set = {}
  for feature in features:gmatch("[%w_.-]+") do set[feature] = true end
  return set
end

local function is_several(count, unset)
  return count ~= nil and count > 1 and count < (unset or slurm.NO_VAL)
end

${userLimitsScript(state)}

${CHECK_TEXT}

${CHECK_MEMORY}

${CHECK_SIZE}

${CHECK_OPTIONS}

${DROP_FOREIGN_NAMES}

${AWAIT_FIRST_WORKER}

${KEEP_IN_ONE_CLOUD}

${TIME_LIMITS}

${setsMemory ? SET_MEMORY : 'local function set_memory(job) end'}

function slurm_job_submit(job, partitions, uid)
  count_stored()
  if not check_text(job) then return slurm.ERROR end
  drop_foreign_names(job)
  if not check_memory(job) or not check_stored(job) then return slurm.ERROR end
  -- Clients print the code's text after the message. Older releases have only some of these codes.
  if not check_size(job) then return slurm.ESLURM_REQUESTED_NODE_CONFIG_UNAVAILABLE or slurm.ERROR end
  if not check_user_time(job, partitions, job.user_id) or not check_partition_time(job, partitions) then
    return slurm.ESLURM_INVALID_TIME_LIMIT or slurm.ERROR
  end
  if not check_options(job) then return slurm.ESLURM_NOT_SUPPORTED or slurm.ERROR end
  await_first_worker(job)
  keep_in_one_cloud(job)
  set_memory(job)
  set_time(job, partitions)
  return slurm.SUCCESS
end

function slurm_job_modify(request, job, partitions, uid)
  count_stored()
  if not check_text(request) then return slurm.ERROR end
  -- Slurm lets a user raise the time limit of his pending job.
  if not check_user_time(request, partitions, uid) then return slurm.ESLURM_INVALID_TIME_LIMIT or slurm.ERROR end
  return slurm.SUCCESS
end`
}

/**
 * Slurm stores these fields as they are, and prints them to the agent and to everybody's terminal. A name or a comment may
 * have line breaks, and a list of nodes can be long.
 */
const CHECK_TEXT = `local REQUIREMENTS = "features batch_features prefer licenses partition reservation qos account wckey"
  .. " tres_per_job tres_per_node tres_per_socket tres_per_task cpus_per_tres mem_per_tres"

local function check_fields(job, fields, length, forbidden)
  for field in fields:gmatch("%S+") do
    local text = job[field] or ""
    if #text > length or text:find(forbidden) then
      slurm.log_user("The job's field %s has control characters, or more than %d bytes.", field, length)
      return false
    end
  end
  return true
end

local function check_text(job)
  return check_fields(job, REQUIREMENTS, 1024, "%c")
    and check_fields(job, "name comment extra mail_user", 4096, "\\27")
    and check_fields(job, "req_nodes exc_nodes", 65536, "\\27")
end`

/**
 * The queue is in the head's memory, where the limits on users do not apply. A loop of `sbatch` must not fill it. Users who
 * are no admins are refused earlier, which leaves a reserve for the admins' jobs.
 */
const CHECK_MEMORY = `local function check_memory(job)
  local file = io.open("/proc/meminfo")
  if file == nil then return true end
  local kib = tonumber(file:read("*a"):match("MemAvailable:%s*(%d+)"))
  file:close()
  if kib == nil or kib > (is_limited(job.user_id) and 128 or 64) * 1024 then return true end
  slurm.log_user("The head has no memory for more jobs. Wait for some to end, and submit many jobs as one array.")
  return false
end`

/**
 * Refuses a job that is too large for every worker, or that needs more workers than can be launched.
 * Slurm would let it wait, or not say what would fit. Its own `EnforcePartLimits` counts only the workers that are running.
 */
const CHECK_SIZE = `local function check_size(job)
  local limits = read_list("limits")
  if #limits < 2 then return true end
  local cpus, nodes = tonumber(limits[1]), tonumber(limits[2])
  local per_task = is_several(job.cpus_per_task, slurm.NO_VAL16) and job.cpus_per_task or 1
  if per_task > cpus then
    slurm.log_user("A task needs %d CPUs, but the largest worker has %d. Request fewer, or give the workers a larger flavor.", per_task, cpus)
    return false
  end
  local memory, most_memory = job.min_mem_per_node or (job.min_mem_per_cpu or 0) * per_task, tonumber(limits[3] or "")
  if most_memory and memory > most_memory then
    slurm.log_user("A task needs %d MiB of memory, but the largest worker has %d MiB for jobs. Request less, or give the workers a larger flavor.", memory, most_memory)
    return false
  end
  local tasks = is_several(job.num_tasks) and job.num_tasks or 1
  local least = is_several(job.min_nodes) and job.min_nodes or 1
  local most = math.min(nodes, (job.max_nodes or 0) > 0 and job.max_nodes or nodes)
  local per_node = is_several(job.pn_min_cpus, slurm.NO_VAL16) and job.pn_min_cpus or 1
  -- With --overcommit, a job needs fewer CPUs than it has tasks.
  local total = math.min(tasks * per_task, job.min_cpus or math.huge)
  if is_several(job.ntasks_per_node, slurm.NO_VAL16) then
    per_node = math.max(per_node, math.min(job.ntasks_per_node * per_task, math.ceil(total / least)))
  end
  if least > nodes or per_node > cpus or total > most * cpus then
    slurm.log_user("This job does not fit the cluster (workers: at most %d, CPUs on each: %d). Request less, or raise the workers' max or flavor.", nodes, cpus)
    return false
  end
  local per_cpu = job.min_mem_per_cpu or 0
  local usable = most_memory and per_cpu > 0 and math.floor(most_memory / per_cpu) or cpus
  if per_node > usable or total > most * usable then
    slurm.log_user("This job does not fit the cluster (workers: at most %d, memory on each: %d MiB). Request less, or raise the workers' max or flavor.", nodes, most_memory)
    return false
  end
  return true
end`

/** Refuses what would wait forever, and warns of what would do nothing. */
const CHECK_OPTIONS = `local function can_send_mail()
  local config, program = io.open("/etc/slurm/slurm.conf"), io.open("/bin/mail")
  local is_set = config ~= nil and config:read("*a"):lower():find("\\nmailprog=") ~= nil
  if config then config:close() end
  if program then program:close() end
  return is_set or program ~= nil
end

local function check_options(job)
  if (job.req_nodes or ""):find("on%-demand%-") or (job.req_nodes or ""):find("placeholder%-") then
    slurm.log_user("That node only stands for workers that can be launched. Choose them by size or with --constraint.")
    return false
  end
  if job.reboot == 1 then
    slurm.log_user("--reboot is not supported. Use scontrol reboot, or replace the worker.")
    return false
  end
  if (job.mail_type or 0) ~= 0 and not can_send_mail() then
    slurm.log_user("No mail will be sent, because the head has no mail program.")
  end
  return true
end`

/**
 * Scripts from other sites name accounts and QOS that do not exist here, and enforcing limits would make Slurm reject
 * them. The database is queried only for a name that is not known yet, and rarely, because slurmctld waits for it.
 */
const DROP_FOREIGN_NAMES = `local known = { account = { due = 0 }, qos = { due = 0 } }

local function is_foreign(kind, name)
  local list = known[kind]
  if name == nil or name:find("[^%w_.-]") then return false end
  if not (list.names or {})[name:lower()] and os.time() >= list.due then
    local column = kind == "qos" and "name" or "account"
    local pipe = io.popen("/usr/bin/timeout 2 /usr/bin/sacctmgr -nP show " .. kind .. " format=" .. column .. " 2>/dev/null")
    local text = pipe and pipe:read("*a") or ""
    if pipe then pipe:close() end
    if text ~= "" then list.names = set_of(text) end
    list.due = os.time() + (text == "" and 60 or 1)
  end
  return list.names ~= nil and not list.names[name:lower()]
end

local function drop_foreign_names(job)
  if job.default_account == nil then return end
  if is_foreign("account", job.account) then
    slurm.log_user("There is no account %s here, so the job uses %s.", job.account, job.default_account)
    job.account = job.default_account
  end
  if is_foreign("qos", job.qos) then
    slurm.log_user("There is no QOS %s here, so the job uses the default.", job.qos)
    job.qos = ""
  end
end`

/**
 * Slurm tries to start `srun` and `salloc` at once, and rejects them if it chooses an on-demand node. A start time makes
 * them wait in the queue. `SchedulerParameters=defer` would too, but would also delay them beside idle workers.
 */
const AWAIT_FIRST_WORKER = `local function await_first_worker(job)
  if job.script == nil and job.begin_time <= os.time() and #read_list("on-demand") > 0 then
    job.begin_time = os.time() + 2
  end
end`

/**
 * Keeps a job that may need several nodes in one cloud, unless it has the constraint `any-cloud`, or names clouds or
 * nodes. It adds the constraint `[CLOUD|CLOUD…]`, which Slurm calls a matching OR: any of these features, but the same
 * one on all nodes. A topology would be the usual way, but Slurm 22.05 has none for dynamic nodes. The agent lists the
 * clouds, because Slurm rejects a feature that no node has.
 */
const KEEP_IN_ONE_CLOUD = `local function may_span_nodes(job)
  if job.max_nodes == 1 then return false end
  return is_several(job.min_nodes) or is_several(job.max_nodes) or is_several(job.num_tasks) or (job.tres_per_job or "") ~= ""
end

local function keep_in_one_cloud(job)
  local features = job.features or ""
  local named = set_of(features)
  if named["any-cloud"] then
    local rest = ("&" .. features .. "&"):gsub("[&,]any%-cloud[&,]", "&"):sub(2, -2)
    job.features = rest
    return
  end
  -- Slurm cannot combine a matching OR with other brackets or with node counts.
  if not may_span_nodes(job) or (job.req_nodes or "") ~= "" or features:find("[%[*]") then return end
  local clouds = read_list("clouds")
  if #clouds < 2 then return end
  for _, cloud in ipairs(clouds) do
    if named[cloud] then return end
  end
  if features:find("|") and not features:find("(", 1, true) then features = "(" .. features .. ")" end
  job.features = (features == "" and "" or features .. "&") .. "[" .. table.concat(clouds, "|") .. "]"
end`

/**
 * Raises the default memory of a job that only workers with more memory per CPU can run. Slurm has one default for all
 * nodes of a partition, and fixes a job's memory before it chooses a node. Where in doubt, a worker counts as able to run
 * the job, which can only lower the result.
 */
const SET_MEMORY = `local function cpus_per_node(job)
  local tasks = 1
  if is_several(job.ntasks_per_node, slurm.NO_VAL16) then tasks = job.ntasks_per_node
  elseif is_several(job.num_tasks) and job.max_nodes == 1 then tasks = job.num_tasks end
  local cpus = is_several(job.cpus_per_task, slurm.NO_VAL16) and job.cpus_per_task or 1
  return math.max(tasks * cpus, is_several(job.pn_min_cpus, slurm.NO_VAL16) and job.pn_min_cpus or 1)
end

local function has_features(job, own)
  local all, choices = (job.features or ""):gsub("&?%[[^%]&*]*%]$", ""), nil
  if all:find("[|%[*]") then all, choices = "", all end
  for feature in pairs(set_of(all)) do
    if not own[feature] then return false end
  end
  for feature in pairs(set_of(choices or "")) do
    if own[feature] then return true end
  end
  return choices == nil
end

local function is_named(job, prefix)
  local nodes = job.req_nodes or ""
  -- The job may need more nodes than it names.
  if nodes == "" or (is_several(job.min_nodes) and not nodes:find("[,%[]")) then return true end
  return ("," .. nodes):find("," .. prefix, 1, true) ~= nil
end

local function set_memory(job)
  if job.min_mem_per_node or job.min_mem_per_cpu or job.mem_per_tres or (job.partition or "main") ~= "main" then return end
  local tres = table.concat({job.tres_per_node or "", job.tres_per_job or "", job.tres_per_task or "", job.tres_per_socket or ""}, ",")
  tres = tres:gsub("shard", "gpu")
  local needs_gpus, needed_model = tres:find("gpu") ~= nil, tres:match("gpu:(%a[%w-]*)")
  local needed_gpus = tonumber((job.tres_per_node or ""):match("gpu[^,]*[:=](%d+)$")) or 1
  local default, least = math.huge, math.huge
  for _, worker in ipairs(read_list("workers")) do
    local prefix, cpus, share, gpus, model, features = worker:match("^(.-):(%d+):(%d+):(%d+):(.-):(.*)$")
    gpus, share = tonumber(gpus), tonumber(share)
    default = math.min(default, share)
    local has_gpus = gpus >= needed_gpus and (needed_model or model) == model
    -- No worker with GPUs is launched for a job without them.
    local suits = (needs_gpus and has_gpus) or (not needs_gpus and (gpus == 0 or set_of(features).own))
    if suits and tonumber(cpus) >= cpus_per_node(job) and has_features(job, set_of(features)) and is_named(job, prefix) then
      least = math.min(least, share)
    end
  end
  -- The job keeps this value, and the next worker of the same flavor may have a little less memory.
  if least < math.huge and least * 0.99 > default then job.min_mem_per_cpu = math.floor(least * 0.99) end
end`
