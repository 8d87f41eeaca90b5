import type { Occupancy } from '@muster/protocol/wire/clusters/repair.ts'
import type { RunningProcess } from '../machine/running-programs.ts'

/** Dependencies of `readOccupancy`. */
export interface OccupancyDeps {
  /** Names of the processes that exist only while a job runs. */
  readonly jobPrograms: ReadonlySet<string>
  processes(): Promise<readonly RunningProcess[]>
  /** Whether somebody works here without a login, as in tmux. */
  hasUserProcesses(): Promise<boolean>
}

/** The programs that start a login's shell or command. */
const LOGIN_PROGRAMS = /^(sshd(-session|-auth)?|login)$/

/** Finds out whether this machine is in use. A login takes precedence, because no drain waits for it otherwise. */
export async function readOccupancy(deps: OccupancyDeps): Promise<Occupancy | undefined> {
  const all = await deps.processes()
  const servers = new Set(all.filter(({ name }) => LOGIN_PROGRAMS.test(name)).map(({ pid }) => pid))
  if (all.some(({ pid, parent }) => servers.has(parent) && !servers.has(pid))) return 'login'
  if (await deps.hasUserProcesses()) return 'login'
  return all.some(({ name }) => deps.jobPrograms.has(name)) ? 'job' : undefined
}
