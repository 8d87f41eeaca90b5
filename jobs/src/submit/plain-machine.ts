import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { fits, formatWorkerSizes, type WorkerSize } from '../cluster/resources.ts'
import type { JobsDeps } from '../deps.ts'
import { isPlainMachine, savePlainMachine } from '../laptop/local-state.ts'
import type { JobPlan, SubmitFlags } from './plan-job.ts'

/** Checks that a job may run on a host without a batch system, and fits it. @throws {CliError} */
export async function admitToMachine(
  deps: JobsDeps,
  host: string,
  flags: SubmitFlags & Pick<JobPlan, 'mayUseGpu'>,
  sizes: readonly WorkerSize[],
): Promise<void> {
  await requireConsent(deps, host, flags.allowDirect === true)
  const gpus = sizes[0]?.gpus ?? 0
  // The machine judges the GPUs when the job is submitted, because only it knows their models and the driver's state.
  if (!sizes.some((size) => fits({ ...flags, gpus: '0' }, size))) {
    throw new CliError('job-rejected', `${host} is too small for this job. It has ${formatWorkerSizes(sizes)}`, {
      hint: 'Request less. To combine several machines into a cluster, see "muster pair --cluster".',
    })
  }
  if (flags.gpus === undefined && gpus > 0 && flags.mayUseGpu)
    deps.terminal.note(
      `${host} has ${formatCount(gpus, 'GPU')}, which this job does not use. To use one, add --gpus 1.`,
    )
}

/** It may be the login node of another batch system, where computing is forbidden. So `--yes` is no consent. */
async function requireConsent(deps: JobsDeps, host: string, isGiven: boolean): Promise<void> {
  const { terminal, signal } = deps
  if (await isPlainMachine(deps, host)) return
  const situation = `${host} has neither Slurm nor HTCondor, so jobs would run directly on it`
  const otherwise = `If it is a cluster's login node, do not: check that "sbatch" or "condor_submit" works in a login shell there.`
  if (!isGiven && !terminal.isInteractive)
    throw new CliError('not-interactive', situation, { hint: `To allow that, add --allow-direct once. ${otherwise}` })
  const prompt = `${situation}. On a cluster's login node, that is usually forbidden. Allow it, now and later?`
  if (!isGiven && !(await terminal.confirm(prompt, signal)))
    throw new CliError('declined', 'No job was started', {
      hint: `If ${host} has one of them, check that "sbatch" or "condor_submit" works in a login shell there.`,
    })
  await savePlainMachine(deps, host)
}
