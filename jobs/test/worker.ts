import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { readProgram } from '../src/cluster/read-program.ts'
import { scanCommand } from '../src/laptop/scripts.ts'
import { planSoftware } from '../src/software/plan-software.ts'
import { createLaptop } from './laptop.ts'

/** The run's folder, relative to the home. */
export const RUN = 'muster-runs/1'
/** How each batch system starts a job or a runner, from the run's folder. */
export const START = {
  slurm: (runner?: number) =>
    `${runner ? `SLURM_ARRAY_TASK_ID=${runner}` : ''} program/shell/job.sh "$PWD" ${runner ? 'runner' : 'job'}`,
  htcondor: (runner?: number) => `bash program/shell/start.sh ${runner ? `runner ${runner}` : 'job'}`,
}

/** A home on a cluster with a submitted run of a bash command. Stand-ins for the batch system's programs go into `bin/`. */
export function createRun(command: string, batch: keyof typeof START = 'slurm') {
  const { root, write, read } = createLaptop()
  const software = planSoftware({
    folder: root,
    paths: undefined,
    argv: [],
    scan: scanCommand([]),
    choice: undefined,
    image: undefined,
    isNotebook: false,
    hasGpus: false,
  })
  for (const [name, text] of software.files) write({ [`${RUN}/software/${name}`]: text })
  for (const [name, text] of Object.entries(readProgram().files)) write({ [`${RUN}/program/${name}`]: text }, 0o755)
  write({
    [`${RUN}/settings.json`]: JSON.stringify({ batch, isManaged: true, command: ['bash', '-c', command] }),
    [`${RUN}/job`]: '7\n',
  })
  for (const name of ['logs', 'tasks', 'runners', 'attempts', 'claims', 'ended', 'staging'])
    mkdirSync(join(root, RUN, name))
  const env = { HOME: root, PATH: `${root}/bin:/usr/bin:/bin`, MUSTER_SCRATCH: root, SLURM_JOB_ID: '7' }
  const shell = (script: string) =>
    spawnSync('bash', ['--norc', '-c', script], { cwd: join(root, RUN), env, encoding: 'utf8' })

  /** Makes it a sweep. @param plan - fields of `RunnerPlan` in sweep.py */
  function addTasks(names: readonly string[], plan: object = {}): void {
    write({
      [`${RUN}/values`]: names.map((name, at) => `${at + 1} ${name} ${name}\0`).join(''),
      [`${RUN}/settings.json`]: JSON.stringify({
        ...JSON.parse(read(`${RUN}/settings.json`)),
        taskCount: names.length,
      }),
      [`${RUN}/runners.json`]: JSON.stringify({ runner_count: names.length, turn_seconds: 60, ...plan }),
    })
    write({ 'bin/scancel': '#!/bin/sh', 'bin/squeue': '#!/bin/sh' }, 0o755)
  }
  return { root, write, read, shell, addTasks }
}
