import { parseGpus, parseTime } from '@muster/jobs/cluster/resources.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { collect, integerOption, memoryOption } from '../../option-parsers.ts'

/** Adds `--cluster`. */
export function addClusterOption(command: Command): Command {
  return command.option(
    '--cluster <cluster>',
    'A cluster, any ssh host as [USER@]HOST[:PORT], or localhost (default: MUSTER_CLUSTER, or the last one used in this folder)',
  )
}

const repeated = (value: string, previous: readonly string[] = []) => collect(value, previous)

/** Adds the options that answer the questions about a job's results. */
export function addResultOptions(command: Command): Command {
  return command
    .option(
      '--accept <path>',
      'Accept code and settings that come back at or below this path (repeatable, remembered)',
      repeated,
    )
    .option(
      '--allow-write <path>',
      'Let results be written to this path outside the project (repeatable, remembered)',
      repeated,
    )
}

/** Adds the options of `SubmitFlags`. @param defaultTime - for the help text */
export function addSubmitOptions(command: Command, defaultTime: string): Command {
  const installOn = new Option('--install-on <machine>', 'Use "login" if workers have no internet access (remembered)')
  return (
    addResultOptions(addClusterOption(command))
      .option('--yes', 'Copy a large folder and large results, and delete many files, without confirmation')
      .option('--project <folder>', 'The folder that jobs get a copy of: this one, or one above it (remembered)')
      .optionsGroup('Resources:')
      .option('--cpus <count>', 'CPUs, all on one worker (default: 1)', integerOption(1, 4096))
      // Slurm's users know it as `--mem`.
      .addOption(
        memoryOption("Memory, such as 16G (default: the CPUs' share of the worker)", 1, '--mem, --memory <size>'),
      )
      .option('--gpus <count>', 'GPUs, such as 1, a100:2, or 0.25 on a plain machine', parseGpus)
      .option(
        '--time <duration>',
        `Time limit, such as 30m or 1d12h, rounded up to minutes (default: ${defaultTime})`,
        parseTime,
      )
      .optionsGroup('Software, data and variables:')
      .option(
        '--software <file>',
        'A file to install, "none" or HOST:FOLDER for the machine\'s own (remembered), or "auto" (default: your environment)',
      )
      .option('--container <image>', 'Run in a container: docker://NAME or a .sif file')
      .option('--data <path>', 'Read-only input that jobs share: a path or s3://BUCKET/PREFIX (repeatable)', repeated)
      .option(
        '--env <name>',
        'Pass a variable (remembered), or set one with NAME=VALUE. Only numbers and switches are recorded (repeatable)',
        repeated,
      )
      .option(
        '--secret <name>',
        'Pass a variable, or prompt for it, and never record its value (repeatable, remembered)',
        repeated,
      )
      .option('--copy-secret <file>', 'Send a file that looks like a credential (repeatable, remembered)', repeated)
      .option(
        '--allow <path>',
        'Send a .env, settings or code that git ignores, or a path outside the project (repeatable, remembered)',
        repeated,
      )
      .option(
        '--without <name>',
        'Answer no: run without this variable, path or job-ID (repeatable, remembered)',
        repeated,
      )
      .option('--same-path', "Require this computer's path of the project (remembered; default: if possible)")
      .option('--no-same-path', 'Run at another path, without a user namespace (remembered)')
      .option('--git-history', "Also send git's other branches, and the earlier versions of your files")
      .option('--no-copy', 'Run in your home folder on the cluster, and copy nothing')
      .optionsGroup('On a machine without a batch system:')
      .option('--allow-direct', 'Let jobs run directly on this host, without confirmation (remembered)')
      .optionsGroup("On another institution's cluster:")
      .option('--account <name>', 'Slurm account or HTCondor accounting group to charge (remembered)')
      .option('--partition <name>', 'Partition (Slurm only)')
      .option('--sbatch <option>', 'Any option of sbatch, as in --sbatch=--qos=long (repeatable)', repeated)
      .option('--runs-folder <path>', 'Shared folder for runs and data, instead of your home (remembered)')
      .addOption(installOn.choices(['worker', 'login']))
      .optionsGroup('Options:')
  )
}

/** Validates a job ID. */
export function parseJobId(text: string): string {
  if (/^\d{1,10}$/.test(text)) return text
  throw new InvalidArgumentError('Expected a job ID, as listed by "muster jobs".')
}
