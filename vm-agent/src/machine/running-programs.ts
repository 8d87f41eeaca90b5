import { readdir, readFile } from 'node:fs/promises'

/** A process of this machine. */
export interface RunningProcess {
  readonly pid: number
  readonly parent: number
  /** The kernel truncates it to 15 characters. */
  readonly name: string
}

/** Lists all processes that have not exited. */
export async function runningProcesses(): Promise<readonly RunningProcess[]> {
  const ids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name))
  // A process may exit at any time.
  const lines = await Promise.all(ids.map((id) => readFile(`/proc/${id}/stat`, 'utf8').catch(() => '')))
  const all = lines.flatMap(decodeProcess)
  const areHolders = await Promise.all(all.map(isScopeHolder))
  return all.filter((_, at) => !areHolders[at])
}

/** Selects the children of a process, their children, and so on. */
export function findDescendants(all: readonly RunningProcess[], ancestor: number): readonly RunningProcess[] {
  const children = Map.groupBy(all, ({ parent }) => parent)
  // A set also visits what is added during the loop, and ends it even if reused IDs have formed a cycle.
  const found = new Set(children.get(ancestor))
  for (const { pid } of found) for (const child of children.get(pid) ?? []) found.add(child)
  return [...found]
}

/** With cgroup v2, one slurmstepd only keeps the jobs' systemd scope alive. It would pass for a job. */
async function isScopeHolder({ pid, name }: RunningProcess): Promise<boolean> {
  return name === 'slurmstepd' && (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).includes('infinity')
}

/** Parses `/proc/PID/stat`. Returns an empty list for a zombie or malformed text. */
export function decodeProcess(stat: string): readonly RunningProcess[] {
  const [, pid, name = '', state, parent] = /^(\d+) \((.*)\) (\S) (\d+) /s.exec(stat) ?? []
  return pid === undefined || state === 'Z' ? [] : [{ pid: Number(pid), parent: Number(parent), name }]
}

/** Returns the names of all running processes. */
export async function runningPrograms(): Promise<readonly string[]> {
  return (await runningProcesses()).map(({ name }) => name)
}
