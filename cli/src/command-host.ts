import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CliDeps } from './deps.ts'

/** Options that every command accepts. */
export interface GlobalOptions {
  readonly server?: string
  readonly json?: boolean
  readonly quiet?: boolean
}

/** Runs a command's action with dependencies built from its options, reports errors and records the exit code. */
export interface CommandHost {
  run(command: Command, work: (deps: CliDeps) => Promise<ExitCode>): Promise<void>
}
