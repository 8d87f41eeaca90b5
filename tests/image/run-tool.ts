import { spawn } from 'node:child_process'

/** A build tool failed. The message includes its output. */
export class ToolError extends Error {
  override readonly name = 'ToolError'
}

/** Runs a tool to completion. @throws {ToolError} if it cannot start or its exit code is not 0 */
export async function runTool(program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-8_000)
    })
  }
  const code = await new Promise<number | null>((resolve, reject) =>
    child
      .on('error', (error) => reject(new ToolError(`${program} cannot be started: ${error.message}`)))
      .on('close', resolve),
  )
  if (code !== 0) throw new ToolError(`${program} ${args.join(' ')} ended with ${code}:\n${output.trim()}`)
}

/**
 * Runs a shell script in a private mount namespace, so that its mounts never outlive it.
 *
 * @param args - the script's `$1`, `$2` …
 */
export async function runWithMounts(script: string, args: readonly string[]): Promise<void> {
  await runTool('unshare', ['--mount', '--propagation', 'private', 'sh', '-ec', script, 'sh', ...args])
}
