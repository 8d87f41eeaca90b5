/** Where Slurm's `job_submit/lua` plugin reads its script. */
export const JOB_SUBMIT_SCRIPT = '/etc/slurm/job_submit.lua'

/**
 * Returns the script that completes each job as it is submitted.
 *
 * @param prefix - the path of the files that the agent keeps through `DEFAULTS_SCRIPT`, up to their names
 * @param setsMemory - false if the owner has set a default memory
 */
export function jobSubmitScript(prefix: string, setsMemory: boolean): string {
  return `local function read_words(name)
  local words, file = {}, io.open("${prefix}" .. name)
  if file == nil then return words end
  for word in file:read("*a"):gmatch("%S+") do words[#words + 1] = word end
  file:close()
  return words
end

local function set_of(features)
  local set = {}
  for feature in features:gmatch("[%w_.-]+") do set[feature] = true end
  return set
end

local function is_several(count, unset)
  return count ~= nil and count > 1 and count < (unset or slurm.NO_VAL)
end

${CHECK_MEMORY}

${CHECK_SIZE}

${KEEP_IN_ONE_CLOUD}

${setsMemory ? SET_MEMORY : 'local function set_memory(job) end'}

function slurm_job_submit(job, partitions, uid)
  if not check_memory() or not check_size(job) then return slurm.ERROR end
  keep_in_one_cloud(job)
  set_memory(job)
  return slurm.SUCCESS
end

function slurm_job_modify(request, job, partitions, uid)
  return slurm.SUCCESS
end`
}

/** The queue is in the head's memory, where the limits on users do not apply. A loop of `sbatch` must not fill it. */
const CHECK_MEMORY = `local function check_memory()
  local file = io.open("/proc/meminfo")
  if file == nil then return true end
  local kib = tonumber(file:read("*a"):match("MemAvailable:%s*(%d+)"))
  file:close()
  if kib == nil or kib > 64 * 1024 then return true end
  slurm.log_user("The head has no memory for more jobs. Wait for some to end, and submit many jobs as one array.")
  return false
end`

/**
 * Refuses a task that is too large for every worker, and warns of a job that needs more workers than can be launched.
 * Slurm would let both wait without a word. Its own `EnforcePartLimits` counts only the workers that are running.
 */
const CHECK_SIZE = `local function check_size(job)
  local limits = read_words("limits")
  if #limits < 2 or (job.partition or "main") ~= "main" then return true end
  local cpus, nodes = tonumber(limits[1]), tonumber(limits[2])
  local per_task = is_several(job.cpus_per_task, slurm.NO_VAL16) and job.cpus_per_task or 1
  if per_task > cpus then
    slurm.log_user("A task needs %d CPUs, but the largest worker has %d. Request fewer, or give the workers a larger flavor.", per_task, cpus)
    return false
  end
  local tasks = is_several(job.num_tasks) and job.num_tasks or 1
  local least = is_several(job.min_nodes) and job.min_nodes or 1
  local most = math.min(nodes, (job.max_nodes or 0) > 0 and job.max_nodes or nodes)
  local per_node = is_several(job.pn_min_cpus, slurm.NO_VAL16) and job.pn_min_cpus or 1
  -- With --overcommit, a job needs fewer CPUs than it has tasks.
  if least > nodes or per_node > cpus or math.min(tasks * per_task, job.min_cpus or math.huge) > most * cpus then
    slurm.log_user("This job does not fit the cluster (workers: at most %d, CPUs on each: %d). Request less, or raise the workers' max or flavor.", nodes, cpus)
  end
  return true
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
  local clouds = read_words("clouds")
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
  local needs_gpus, needed_model = tres:find("gpu") ~= nil, tres:match("gpu:(%a[%w-]*)")
  local needed_gpus = tonumber((job.tres_per_node or ""):match("gpu[^,]*[:=](%d+)$")) or 1
  local default, least = math.huge, math.huge
  for _, worker in ipairs(read_words("workers")) do
    local prefix, cpus, share, gpus, model, features = worker:match("^(.-):(%d+):(%d+):(%d+):(.-):(.*)$")
    gpus, share = tonumber(gpus), tonumber(share)
    default = math.min(default, share)
    local has_gpus = gpus >= needed_gpus and (needed_model or model) == model
    -- No worker with GPUs is launched for a job without them.
    local suits = (needs_gpus and has_gpus) or (not needs_gpus and gpus == 0)
    if suits and tonumber(cpus) >= cpus_per_node(job) and has_features(job, set_of(features)) and is_named(job, prefix) then
      least = math.min(least, share)
    end
  end
  -- The job keeps this value, and the next worker of the same flavor may have a little less memory.
  if least < math.huge and least * 0.99 > default then job.min_mem_per_cpu = math.floor(least * 0.99) end
end`
