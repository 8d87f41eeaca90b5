import { readFile, stat, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { BACKUP_SETTINGS } from '@muster/contexts/cluster/backup-script.ts'
import { BACKUP_RESULTS, HOME } from '@muster/contexts/resources/cluster-setup.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import type { SleepRequest, SleepResponse } from '@muster/protocol/wire/clusters/sleep.ts'
import { createUseCheck, type UseDeps } from './machine-use.ts'

/** Dependencies of `createSleepHandler`. */
export interface SleepDeps extends UseDeps {
  setup(): Pick<MachineSetup, 'home' | 'hostKey' | 'backups'> | undefined
}

/** Commands that succeed once a queue accepts jobs. */
const QUEUE_CHECKS: ReadonlyMap<string | undefined, readonly [string, ...string[]]> = new Map([
  ['slurm', ['sinfo', '--noheader', '--summarize']],
  ['htcondor', ['condor_q', '-totals']],
])
/** Matches a socket that listens on port 22, in /proc/net/tcp. A connection would fill sshd's log. */
const SSH_LISTENER = /:0016 0+:0000 0A /

/** Reports whether this machine works and whether it is in use, and backs it up before it sleeps. */
export function createSleepHandler(deps: SleepDeps) {
  const { clock, root, run } = deps
  const checkUse = createUseCheck(deps)
  const read = (path: string) => readFile(join(root, path), 'utf8').catch(() => '')
  const modifiedAt = async (path: string) => (await stat(join(root, path)).catch(() => undefined))?.mtimeMs ?? 0
  let backupStartedAt = Number.NEGATIVE_INFINITY

  async function checkReady(queue: string | undefined, signal: AbortSignal): Promise<boolean> {
    const { home, hostKey } = deps.setup() ?? {}
    // systemd has this file while it boots or shuts down.
    if ((await modifiedAt('/run/nologin')) > 0) return false
    const sockets = (await read('/proc/net/tcp')) + (await read('/proc/net/tcp6'))
    if (hostKey !== undefined && !SSH_LISTENER.test(sockets)) return false
    const needsMount = home !== undefined && home.type !== 'mounted'
    if (needsMount && !(await read('/proc/self/mounts')).includes(` ${HOME} `)) return false
    const command = QUEUE_CHECKS.get(queue)
    return command === undefined || (await run(command, signal)) !== undefined
  }

  /** Starts the backups once per idle period. Their timers repeat those that fail. @returns whether all have succeeded */
  async function backUp(idleMs: number, signal: AbortSignal): Promise<boolean> {
    const isDue = clock.monotonic() - backupStartedAt > idleMs
    let isDone = true
    for (const { volume } of deps.setup()?.backups ?? []) {
      const settings = `${BACKUP_SETTINGS}/${volume}.env`
      if (isDue) {
        // The unit makes a backup if its settings are newer than the last one.
        await utimes(join(root, settings), clock.now() / 1000, clock.now() / 1000)
        await run(['systemctl', 'start', '--no-block', `muster-backup-${volume}.service`], signal)
      }
      isDone &&= (await modifiedAt(`${BACKUP_RESULTS}/${volume}/success`)) > (await modifiedAt(settings))
    }
    if (isDue) backupStartedAt = clock.monotonic()
    return isDone
  }

  return async ({ queue, idleMs }: SleepRequest, signal: AbortSignal): Promise<SleepResponse> => {
    const isReady = await checkReady(queue, signal)
    const use = await checkUse(signal)
    if (use !== undefined) return { isReady, use }
    if (idleMs === undefined || (await backUp(idleMs, signal))) return { isReady }
    return { isReady, use: { kind: 'scheduled', reason: 'backup-due' } }
  }
}
