import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { BatchRequest, BatchSystem, Directives } from './batch-system.ts'
import { requireWholeGpus } from './resources.ts'
import { listSlurmOptions } from './slurm.ts'

const OWN_LINES = 'Lines for the submit file go into ~/.config/muster/htcondor.sub on the cluster.'

/** HTCondor. Its options are lines of a submit file. */
export const htcondor: BatchSystem = {
  name: 'HTCondor',
  statusCommand: 'condor_q',
  submitOptions(request, directives) {
    refuseSlurmOptions(request, directives)
    requireWholeGpus('HTCondor', request)
    const { name, cpus = 1, memory, gpus, time, account, isInteractive } = request
    // The only free text. It could add lines, or expand macros.
    if (!/^[\w.-]{0,200}$/.test(account ?? ''))
      throw new CliError('usage', '--account is not the name of an accounting group', {
        hint: 'Use a name such as group_physics.cms, or --account "" for none.',
      })
    const [count, model] = gpus?.split(':').toReversed() ?? []
    const commands = {
      batch_name: name,
      request_cpus: cpus,
      request_memory: memory,
      request_gpus: count,
      require_gpus: model && `regexp("${model.replaceAll(/[_-]/g, '.')}([^0-9]|$)", DeviceName, "i")`,
      // Without file transfer, HTCondor 23 never enforces allowed_execute_duration.
      allowed_job_duration: time && time * 60,
      accounting_group: account,
      run_once: isInteractive,
    }
    return Object.entries(commands).flatMap(([command, value]) => (value ? `${command} = ${value}` : []))
  },
  explainRejection(message) {
    const reason = printable(message.replaceAll('ERROR: ', '').trim())
    if (/MAX_JOBS_/.test(reason))
      return { reason, hint: 'You may not queue any more jobs here. Wait for others to end.' }
    const isDown = /find address|connect to/i.test(reason)
    return { reason, hint: isDown ? undefined : `The pool may require --account, --memory or --time. ${OWN_LINES}` }
  },
}

function refuseSlurmOptions(request: BatchRequest, directives: Directives): void {
  const names = listSlurmOptions(request, directives)
  if (names.length === 0) return
  throw new CliError('usage', `This cluster runs HTCondor, and only Slurm has ${names.join(', ')}`, {
    hint: `Leave that out. A job gets one worker, and takes --cpus, --memory, --gpus, --time and --array. ${OWN_LINES}`,
  })
}
