import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MAX_NAMED_USERS, type MachineUse } from '@muster/protocol/wire/clusters/sleep.ts'
import { ClusterUser } from '@muster/protocol/wire/clusters/users.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Value } from 'typebox/value'
import { findQueueUse, QUEUE_USE_COMMANDS } from './queue-use.ts'

/** Dependencies of `createUseCheck`. */
export interface UseDeps {
  readonly clock: Clock
  readonly root: string
  /** Runs a program. @returns its output; undefined if it failed */
  run(argv: readonly [string, ...string[]], signal: AbortSignal): Promise<string | undefined>
  isApplying(): boolean
  /** See `findQueueUse`. @default 0 */
  stuckJobs?(): number
}

/** Finds what a shutdown would interrupt or miss. Undefined if the machine is idle. */
export type CheckUse = (signal: AbortSignal) => Promise<MachineUse | undefined>

interface Process {
  readonly pid: string
  readonly name: string
  readonly isOfPerson: boolean
  /** The uid of the login that it belongs to, which sudo does not change, or else its own. */
  readonly owner: number
  readonly isMaintenance: boolean
}

/** Age from which a process is work. The login of `muster status` is shorter. */
const BRIEF_MS = 25_000
/** What a login leaves behind. */
const LEFTOVERS = /^(systemd|\(sd-pam\)|ssh-agent|gpg-agent|keyboxd|dirmngr|dbus-.*|catatonit|podman pause)$/
/** sshd's own processes for a user's login, which the CLI keeps between commands. A command or a shell counts by itself. */
const IDLE_LOGIN = /^sshd[\w-]*: (?!root\b)[\w.-]+(@notty| \[(priv|postauth)\])?[\0 ]*$/
const MAINTENANCE = /^(muster-backup|restic|apt|apt-get|apt\.systemd\.dai|unattended-upgr|dpkg|dnf.*|yum|rpm)$/
/** Where cron and at keep users' jobs, on Debian and on Enterprise Linux. */
const SPOOLS = ['cron/crontabs', 'cron/atjobs', 'cron', 'at']

/** Creates the check. Work takes precedence over brief use, and that over what is scheduled. */
export function createUseCheck(deps: UseDeps): CheckUse {
  const { clock, root } = deps
  let firstSeen = new Map<string, number>()
  return async (signal) => {
    // Processes come first, because one may submit a job and exit.
    const processes = await readProcesses(root)
    const now = clock.monotonic()
    firstSeen = new Map(processes.filter((one) => one.isOfPerson).map(({ pid }) => [pid, firstSeen.get(pid) ?? now]))
    const reason = 'processes'
    const lasting = processes.filter(({ pid }) => now - (firstSeen.get(pid) ?? now) >= stretched(clock, BRIEF_MS))
    if (lasting.length > 0)
      return {
        kind: 'work',
        reason,
        users: await findUsers(
          root,
          lasting.map(({ owner }) => owner),
        ),
      }
    const jobs = await findJobs(deps, processes, signal)
    if (jobs !== undefined && jobs.kind !== 'scheduled') return jobs
    if (firstSeen.size > 0) return { kind: 'brief', reason }
    if (deps.isApplying()) return { kind: 'brief', reason: 'apply' }
    if (processes.some((one) => one.isMaintenance)) return { kind: 'brief', reason: 'maintenance' }
    return jobs ?? (await findSchedules(root))
  }
}

/** Lists the machine's processes, and what they are to its users. */
export async function readProcesses(root: string): Promise<readonly Process[]> {
  const processes: Process[] = []
  for (const pid of (await list(join(root, 'proc'))).filter((name) => /^\d+$/.test(name))) {
    const [status = '', group = '', command = ''] = await Promise.all(
      ['status', 'cgroup', 'cmdline'].map((file) => read(join(root, 'proc', pid, file))),
    )
    const name = /^Name:\t(.*)$/m.exec(status)?.[1]
    if (name === undefined || /^State:\tZ/m.test(status)) continue
    const uid = Number(/^Uid:\t(\d+)/m.exec(status)?.[1])
    // The gap has Debian's slurm, systemd's dynamic users, and nobody.
    const isUser = uid >= 1000 && (uid <= 60_000 || uid > 65_535)
    // These also find root's logins, and what was started with sudo. On a head, cron and atd are in user.slice too.
    const isInSession = group.includes(':/user.slice/user-') || /^sshd[\w-]*: root(@|[\0 ]*$)/.test(command)
    processes.push({
      ...{ pid, name, isOfPerson: (isUser || isInSession) && !LEFTOVERS.test(name) && !IDLE_LOGIN.test(command) },
      owner: Number(/:\/user\.slice\/user-(\d+)/.exec(group)?.[1] ?? uid),
      isMaintenance:
        (uid === 0 && MAINTENANCE.test(name) && !command.includes('--wait-for-signal')) ||
        group.includes('/muster-updates.service'),
    })
  }
  return processes
}

async function findJobs(
  { run, stuckJobs }: UseDeps,
  processes: readonly Process[],
  signal: AbortSignal,
): Promise<MachineUse | undefined> {
  const isRunning = (daemon: string) => processes.some(({ name }) => name === daemon)
  const slurm = isRunning('slurmctld') ? await run(QUEUE_USE_COMMANDS.slurm, signal) : ''
  const htcondor = isRunning('condor_schedd') ? await run(QUEUE_USE_COMMANDS.htcondor, signal) : ''
  if (slurm === undefined || htcondor === undefined) return { kind: 'brief', reason: 'queue-down' }
  const use = findQueueUse(slurm, htcondor, stuckJobs?.() ?? 0)
  if (use === undefined) return undefined
  return use === 'scheduled' ? { kind: 'scheduled', reason: 'delayed-job' } : { kind: 'work', reason: 'jobs' }
}

async function findSchedules(root: string): Promise<MachineUse | undefined> {
  const owners: (string | number)[] = []
  for (const spool of SPOOLS) {
    const folder = join(root, 'var/spool', spool)
    for (const name of (await list(folder)).filter((one) => !one.startsWith('.'))) {
      const path = join(folder, name)
      if (!/^[ \t]*(?!@reboot|\w+=)[^#\s]/m.test(await read(path))) continue
      // A crontab has the name of its user, and an at job has a number.
      owners.push(
        /\bat/.test(spool)
          ? await stat(path).then(
              ({ uid }) => uid,
              () => name,
            )
          : name,
      )
    }
  }
  if (owners.length > 0) return { kind: 'scheduled', reason: 'crontab', users: await findUsers(root, owners) }
  const lingering = await list(join(root, 'var/lib/systemd/linger'))
  if (lingering.length === 0) return undefined
  return { kind: 'scheduled', reason: 'lingering', users: await findUsers(root, lingering) }
}

/** Lists the names of local accounts, as far as they can be reported. @param accounts - names or uids */
async function findUsers(root: string, accounts: readonly (string | number)[]): Promise<string[]> {
  const entries = (await read(join(root, 'etc/passwd'))).split('\n').map((line) => line.split(':'))
  return entries
    .flatMap(([name = '', , uid]) => (accounts.includes(name) || accounts.includes(Number(uid)) ? name : []))
    .filter((name) => Value.Check(ClusterUser.properties.name, name))
    .slice(0, MAX_NAMED_USERS)
}

function list(folder: string): Promise<readonly string[]> {
  return readdir(folder).catch(() => [])
}

/** A process may exit at any time. */
function read(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '')
}
