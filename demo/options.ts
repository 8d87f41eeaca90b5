import { parseArgs } from 'node:util'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { DemoError } from './demo-error.ts'

/** Options of `npm start`. */
export interface DemoOptions {
  readonly isTour: boolean
  /** Whether the cluster starts without jobs. */
  readonly isIdle: boolean
  readonly usesSlurm: boolean
  readonly isHelp: boolean
  /** Persistent state folder. Without it, a temporary folder is used and deleted on exit. */
  readonly dataFolder: string | undefined
}

export const DEMO_HELP = `npm start [-- OPTIONS]

Runs Muster on this computer: the web pages, a machine to pair, and a Slurm
cluster on two simulated clouds, which runs two example jobs. Ctrl-C stops it.

  --tour        Run unattended, and exit with 0 or 1: run the jobs, pair the
                machine, and let the cluster grow, heal and shrink
  --idle        Skip the example jobs
  --no-slurm    Download nothing, and start the cluster without a queue
  --data DIR    Keep the account, contexts and machines in DIR for the next start
  --help        Show this help

It needs no root, and writes only to this checkout and to a temporary folder.
Jobs are not isolated: they run as you, and can read and change your files.
`

const FLAGS = {
  tour: { type: 'boolean', default: false },
  idle: { type: 'boolean', default: false },
  'no-slurm': { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
  data: { type: 'string' },
} as const

/** @throws {DemoError} usage */
export function parseDemoOptions(args: readonly string[]): DemoOptions {
  const flags = parseFlags(args)
  if (flags.tour && process.platform !== 'linux')
    throw new DemoError('usage', 'The tour needs Linux, because it runs the agents', { hint: 'Omit --tour.' })
  return {
    isTour: flags.tour,
    isIdle: flags.idle,
    usesSlurm: !flags['no-slurm'],
    isHelp: flags.help,
    dataFolder: flags.data,
  }
}

function parseFlags(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: FLAGS }).values
  } catch (cause) {
    throw new DemoError('usage', messageOf(cause), { cause, hint: 'See npm start -- --help.' })
  }
}
