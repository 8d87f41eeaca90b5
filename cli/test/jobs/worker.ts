import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { formatAssignments } from '../../src/jobs/cluster/shell.ts'
import { readShell } from '../../src/jobs/read-shell.ts'
import { planSoftware } from '../../src/jobs/software/plan-software.ts'
import { createLaptop } from './laptop.ts'

/** The run's folder, relative to the home. */
export const RUN = 'muster-runs/1'

/** A home on a cluster with a submitted run of a bash command. Stand-ins for the batch system's programs go into `bin/`. */
export function createRun(command: string, batch: 'slurm' | 'htcondor' = 'slurm') {
  const { root, write, read } = createLaptop()
  const software = planSoftware({
    folder: root,
    paths: undefined,
    argv: [],
    choice: undefined,
    image: undefined,
    isNotebook: false,
    hasGpus: false,
  })
  for (const [name, text] of software.files) write({ [`${RUN}/software/${name}`]: text })
  for (const name of ['job.sh', 'common.sh', 'head.sh', 'start.sh', 'task.sh', 's3.sh', 'supervise.py'])
    write({ [`${RUN}/${name}`]: readShell(name) }, 0o755)
  write({
    [`${RUN}/batch.sh`]: readShell(`${batch}.sh`),
    [`${RUN}/settings.sh`]: formatAssignments({ command: ['bash', '-c', command], input: 'none' }),
    [`${RUN}/job`]: '7\n',
  })
  for (const name of ['logs', 'tasks', 'attempts', 'ended', 'staging']) mkdirSync(join(root, RUN, name))
  const env = { HOME: root, PATH: `${root}/bin:${process.env['PATH']}`, MUSTER_SCRATCH: root, SLURM_JOB_ID: '7' }
  const shell = (script: string) =>
    spawnSync('bash', ['--norc', '-c', script], { cwd: join(root, RUN), env, encoding: 'utf8' })
  return { root, write, read, shell }
}
