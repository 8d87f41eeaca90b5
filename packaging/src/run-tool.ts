import { spawnSync } from 'node:child_process'
import { BuildError } from './build-error.ts'

/** Working directory and environment for a tool. */
export interface ToolOptions {
  readonly cwd?: string
  readonly env?: NodeJS.ProcessEnv
}

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024

/**
 * Runs a host program to completion.
 *
 * @returns its standard output
 * @throws {BuildError} if it is missing or fails
 */
export function runTool(program: string, args: readonly string[], options: ToolOptions = {}): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    ...options,
    encoding: 'utf8',
    maxBuffer: MAX_OUTPUT_BYTES,
  })
  if (error !== undefined) {
    throw new BuildError(`${program} cannot be started: ${error.message}`, `Install ${program} and try again.`)
  }
  if (status !== 0) throw new BuildError(`${program} exited with ${status}`, `${stdout}${stderr}`.trim())
  return stdout
}
