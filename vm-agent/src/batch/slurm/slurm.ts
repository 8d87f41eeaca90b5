import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { DRAINING_FILE, requeueScriptOf } from '@muster/contexts/plugins/batch-worker.ts'
import { DATABASE_UNIT } from '@muster/contexts/plugins/slurm/accounting.ts'
import { INHERITED_FILE, LOST_FILE, SLURM_CONFIG } from '@muster/contexts/plugins/slurm/layout.ts'
import type { BatchSystem } from '../batch-system.ts'
import { createSlurmCheck } from './check.ts'
import { createSlurmJobs } from './drain.ts'
import { whyNoLimits } from './limits.ts'

/**
 * Cancels all jobs but those of `scrontab`, whose entries Slurm would disable. Requeuing ends only their current run. The
 * states are all that scancel accepts. Pending jobs go first, or they would start in the freed slots.
 */
export const CANCEL_JOBS = `set -eo pipefail
scheduled=$(scontrol --all --oneliner show jobs | sed -n 's/^JobId=\\([0-9]*\\) .* CronJob=Yes .*/\\1/p')
list() { squeue --noheader --all --states="$1" --format=%F | sort -u; }
for state in PENDING RUNNING SUSPENDED; do
  list $state | grep -vxF "$scheduled" | xargs -r scancel --state=$state || true
done
list RUNNING,SUSPENDED | grep -xF "$scheduled" | xargs -r -n 1 scontrol requeue`

/** Slurm, controlled through `squeue`, `sinfo` and `scontrol`. */
export const slurm: BatchSystem = {
  openQueue: async (deps) => (await import('./queue.ts')).createSlurmQueue(deps),
  createDrain: (deps) =>
    createSlurmJobs({
      ...deps,
      nodeName: async () =>
        deps.hasBatchSystem && existsSync(join(deps.root, SLURM_CONFIG)) ? nodeName(deps.root) : undefined,
    }),
  createCheck: (deps) =>
    createSlurmCheck({
      ...deps,
      async settings() {
        const head = deps.hasBatchSystem ? headOfWorker(await readConfig(deps.root)) : undefined
        if (head === undefined) return undefined
        return {
          name: await nodeName(deps.root),
          head,
          noLimits: await whyNoLimits(deps.root),
          mayBeInherited: existsSync(join(deps.root, INHERITED_FILE)),
          isDraining: existsSync(join(deps.root, DRAINING_FILE)),
        }
      },
      recordLost: () =>
        writeFile(join(deps.root, LOST_FILE), '').catch((error: unknown) =>
          deps.log.warn({ error }, 'cannot make slurmd register drained'),
        ),
    }),
  async isHead(root) {
    const config = await readConfig(root)
    return config.includes(`ClusterName=muster\nSlurmctldHost=${await nodeName(root)}(`)
  },
  jobProcess: 'slurmstepd',
  requeueScript: requeueScriptOf('slurmd'),
  async cancelJobs({ root, run }, signal) {
    if ((await slurm.isHead?.(root)) !== true) return
    await run(['bash', '-c', CANCEL_JOBS], signal)
  },
  statefulUnits: ['slurmctld', 'slurmdbd', DATABASE_UNIT],
}

/** Returns the head's address if the `[slurm]` plugin has written this configuration for a worker. */
export function headOfWorker(config: string): string | undefined {
  return /^# The head is at (\S+)\.$/m.exec(config)?.[1]
}

function readConfig(root: string): Promise<string> {
  return readFile(join(root, SLURM_CONFIG), 'utf8').catch(() => '')
}

async function nodeName(root: string): Promise<string> {
  const name = root === '/' ? hostname() : await readFile(join(root, 'etc/hostname'), 'utf8').catch(() => '')
  return name.trim().split('.')[0] ?? ''
}
