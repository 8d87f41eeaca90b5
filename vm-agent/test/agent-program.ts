import { join } from 'node:path'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'

const ROOT = join(import.meta.dirname, '../..')

/** The agent's entry point, for running it as a separate process. */
export const MAIN = join(ROOT, 'vm-agent/src/main.ts')

/** The agent as users start it. */
export const LAUNCHER = join(ROOT, 'bin/muster-agent')

/** A clean environment, except for variables that speed up the launcher: tests start the agent hundreds of times. */
export const BARE_ENVIRONMENT = {
  PATH: SYSTEM_PATH,
  NODE_COMPILE_CACHE: join(ROOT, '.cache/node'),
  MUSTER_PROGRAMS: process.env['MUSTER_PROGRAMS'] ?? '',
} as const

/** Command prefix that keeps a program from outliving the test process, even if that process is killed. */
export const ENDS_WITH_TEST: readonly string[] = ['setpriv', '--pdeathsig', 'KILL', '--']
