import type { ProgramOptions, RunningProgram } from '../program.ts'

/** Where programs of a rig run: a host of a lab, in a network namespace of its own. */
export interface RigHost {
  readonly name: string
  readonly cloud: string
  readonly address: string
  /** Starts a program on it; its process id is that of the program itself. */
  start(program: string, args: readonly string[], options?: ProgramOptions): RunningProgram
}
