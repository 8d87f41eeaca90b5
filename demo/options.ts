import { parseArgs } from 'node:util'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { DemoError } from './demo-error.ts'

/** Options of `npm start`. */
export interface DemoOptions {
  readonly isTour: boolean
  /** Whether the cluster starts without jobs. */
  readonly isIdle: boolean
  readonly isHelp: boolean
  /** Persistent state folder. Without it, a temporary folder is used and deleted on exit. */
  readonly dataFolder: string | undefined
}

export const DEMO_HELP = `npm start [-- OPTIONS]

Runs Muster on this machine: a coordinator with its web UI, an account, the sample contexts, one unpaired machine
whose console is printed here, and an autoscaling cluster on two local clouds. Press Ctrl-C to stop.

  --tour        Run an automated tour and exit with 0 or 1. It pairs and configures the machine, deploys the
                cluster, lets it scale up, heal and scale down during a coordinator outage, and deletes it
  --idle        Start the cluster without jobs
  --data DIR    Store state in DIR instead of a temporary folder, so that the next start resumes from it
  --help        Show this help

Each machine lives in its own folder, and nothing else on your system is changed. When run as root, context scripts
execute in a chroot of that folder; otherwise they are reported as skipped. Cluster machines get their own loopback
addresses.
`

/** @throws {DemoError} usage */
export function parseDemoOptions(args: readonly string[]): DemoOptions {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        tour: { type: 'boolean' },
        idle: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
        data: { type: 'string' },
      },
    })
    const { tour = false, idle = false, help = false, data } = values
    return { isTour: tour, isIdle: idle, isHelp: help, dataFolder: data }
  } catch (cause) {
    const message = messageOf(cause)
    throw new DemoError('usage', message, { cause, hint: 'See npm start -- --help.' })
  }
}
