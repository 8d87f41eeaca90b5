import { existsSync, readdirSync, readFileSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../until.ts'

/** The cgroup hierarchies: the unified one, or on cgroup v1 the two that systemd maintains. */
const TREES: readonly string[] = ['/sys/fs/cgroup', '/sys/fs/cgroup/systemd', '/sys/fs/cgroup/unified']
/** The names of test cgroups start with the PID of the process that created them. */
const NAME = /^muster-(\d+)-/

/**
 * Shell commands that move the shell into its own cgroup, `$group`. Two containers in one cgroup would each treat the
 * other's processes as their own.
 */
export const ENTER_GROUP = `for tree in ${TREES.join(' ')}; do
  [ -e "$tree/cgroup.procs" ] || continue
  mkdir -p "$tree/$group"
  echo $$ > "$tree/$group/cgroup.procs"
done`

/** Lists all cgroup hierarchies on this host, including per-controller ones. */
export function groupTrees(): readonly string[] {
  const mounts = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
  return mounts.flatMap(([, path = '', type = '']) => (/^cgroup2?$/.test(type) ? path : []))
}

/**
 * Removes a cgroup whose processes have been stopped, and cleans up any left by killed test runs.
 *
 * @param trees - the hierarchies to search; by default, those of `ENTER_GROUP`
 */
export async function removeGroup(name: string, trees = TREES): Promise<void> {
  for (const tree of trees.filter((path) => existsSync(join(path, 'cgroup.procs')))) {
    const left = readdirSync(tree).filter((entry) => isOfDeadProcess(entry) || entry === name)
    for (const entry of left) {
      if (entry !== name) endProcesses(join(tree, entry))
      // The kernel needs a moment to reap the last process.
      await until(`the control group ${entry} to be empty`, () => isRemoved(join(tree, entry)))
    }
  }
}

/** Kills the machine of a killed test run, whose init may have outlived the container process. */
function endProcesses(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) endProcesses(join(path, entry.name))
  }
  for (const pid of readFileSync(join(path, 'cgroup.procs'), 'utf8').split('\n').map(Number)) {
    if (pid <= 1) continue
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It already exited along with another process.
    }
  }
}

function isRemoved(path: string): true | undefined {
  try {
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory() && isRemoved(join(path, entry.name)) === undefined) return undefined
    }
    rmdirSync(path)
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOENT')) return undefined
  }
  return true
}

function isOfDeadProcess(name: string): boolean {
  const pid = NAME.exec(name)?.[1]
  return pid !== undefined && !existsSync(`/proc/${pid}`)
}
