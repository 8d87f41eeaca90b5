import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
import { PROJECT_ROOT } from '../../program.ts'
import { until } from '../../until.ts'
import { contextsOf } from '../definition.ts'
import { LONG, listMachines, type Machine, onHead, type TeamRig } from './team-rig.ts'

export const MAX_WORKERS = 4

/** One execution of an array's task. */
export interface JobRun {
  readonly task: number
  readonly machine: string
  /** In epoch milliseconds. */
  readonly begunAt: number
  readonly hasEnded: boolean
}

/**
 * Deploys the ready-made Slurm cluster as `batch`, with this site's clouds, sizes and home, and with short timers.
 *
 * @param campaign - a label in both contexts, so that another one changes every machine
 */
export async function deployBatch({ world, bed, key }: TeamRig, campaign: string): Promise<void> {
  const file = parseDocument(readFileSync(join(PROJECT_ROOT, 'clusters/library/slurm.yaml'), 'utf8'))
  const contexts = contextsOf(bed.control.address, campaign)
  for (const [index, name] of ['slurm-head', 'slurm-worker'].entries()) {
    await world.musterJson('context', 'save', world.file(`${name}.context`, contexts.get(name) ?? ''), '--name', name)
    file.setIn(['services', index, 'context'], name)
  }
  file.setIn(['metadata', 'name'], 'batch')
  file.setIn(['services', 0, 'volumes', 0, 'sizeGiB'], 1)
  for (const [name, value] of Object.entries({ max: MAX_WORKERS, flavor: { cpus: 1 }, idleSeconds: 20 }))
    file.setIn(['services', 1, name], value)
  file.set('home', { mounted: true })
  file.set('users', [{ name: 'alice', admin: true, keys: [key] }])
  file.set('budget', { amount: 200, currency: 'EUR', per: 'month' })
  file.set('clouds', [
    { agent: 'cloud-a', weight: 3 },
    { agent: 'cloud-b', weight: 1 },
  ])
  await world.muster('up', world.file('batch.yaml', file.toString()), '--yes', '--no-ssh')
}

/**
 * Submits an array as Alice. Its tasks record their start and end in the shared home.
 *
 * @param work - a shell command
 */
export async function submitArray(rig: TeamRig, name: string, tasks: number, work: string): Promise<void> {
  const script = `#!/bin/sh\nrun=${name}/$SLURM_ARRAY_TASK_ID,$(hostname),$(date +%s%3N)\n: >$run\n${work} && echo >$run`
  const submit = `cd; mkdir ${name}; sbatch --job-name=${name} --array=1-${tasks} --output=/dev/null`
  await onHead(rig, `runuser -u alice -- sh -c '${submit}' <<'JOB'\n${script}\nJOB`)
}

/** Lists the runs of an array, except those on machines that were lost on purpose. */
export function listRuns({ bed, lost }: TeamRig, array: string): readonly JobRun[] {
  const folder = join(bed.folder, 'home/alice', array)
  const runs = readdirSync(folder).map((file) => {
    const [task, machine = '', begunAt] = file.split(',')
    const hasEnded = readFileSync(join(folder, file)).length > 0
    return { task: Number(task), machine, begunAt: Number(begunAt), hasEnded }
  })
  return runs.filter(({ machine, begunAt }) => !lost.some(({ name, at }) => name === machine && begunAt <= at))
}

/** Waits until there are `MAX_WORKERS` workers, and each has started a task of the array. */
export function waitUntilAllWork(rig: TeamRig, array: string): Promise<readonly Machine[]> {
  const find = async () => {
    const workers = await listMachines(rig, 'worker')
    const working = listRuns(rig, array).map(({ machine }) => machine)
    return workers.length === MAX_WORKERS && workers.every(({ name }) => working.includes(name)) ? workers : undefined
  }
  return until('all workers to run jobs', find, LONG)
}

/** Waits until an array has left the queue. */
export async function waitForArray(rig: TeamRig, name: string): Promise<void> {
  const hasLeft = async () => (await onHead(rig, `squeue --noheader --name=${name}`)) === '' || undefined
  await until(`the last task of ${name}`, hasLeft, LONG)
}
