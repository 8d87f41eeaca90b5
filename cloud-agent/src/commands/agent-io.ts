import type { CommandIo } from '@muster/runtime/commands/command-io.ts'

/** The process environment that commands run in. */
export interface AgentIo extends CommandIo {
  /** Environment variables. Some drivers read credentials from the same variables as their cloud provider's CLI. */
  readonly environment: Readonly<Record<string, string | undefined>>
}
