import { type Command, InvalidArgumentError } from 'commander'
import { parseGpus, parseMemory, parseTime } from '../../jobs/resources.ts'
import { collect, integerOption } from '../../option-parsers.ts'

/** Adds `--cluster`. */
export function addClusterOption(command: Command): Command {
  return command.option(
    '--cluster <cluster>',
    'Cluster to use, if you have several (default: MUSTER_CLUSTER, or the last one used in this folder)',
  )
}

/** Adds the options of `SubmitFlags`. @param defaultTime - for the help text */
export function addSubmitOptions(command: Command, defaultTime: string): Command {
  return addClusterOption(command)
    .option('--cpus <count>', 'CPUs, all on one worker (default: 1)', integerOption(1, 4096))
    .option('--mem <size>', "Memory, such as 16G (default: the CPUs' share of the worker)", parseMemory)
    .option('--gpus <count>', 'GPUs, such as 1 or a100:2', parseGpus)
    .option('--time <duration>', `Time limit, such as 30m or 1d12h (default: ${defaultTime})`, parseTime)
    .option('--no-copy', 'Run in your home folder on the cluster, and copy nothing')
    .option('--copy-secret <file>', 'Copy this file although it looks like a credential (repeatable)', collect, [])
    .option('--yes', 'Copy a large folder without confirmation')
}

/** Validates a job ID. */
export function parseJobId(text: string): string {
  if (/^\d{1,10}$/.test(text)) return text
  throw new InvalidArgumentError('Expected a job ID, as listed by "muster jobs".')
}
