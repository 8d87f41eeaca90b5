import { homedir, hostname } from 'node:os'
import { isSea } from 'node:sea'
import { stretchSystemClock, systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

const interrupted = new AbortController()
process.once('SIGINT', () => interrupted.abort(new DOMException('stopped by Ctrl-C', 'AbortError')))
process.once('SIGTERM', () => interrupted.abort(new DOMException('stopped by SIGTERM', 'AbortError')))
// A closed pipe (head, less) is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0)
  throw error
})

/** Most commands also work in a folder that has been deleted. */
function workingFolder(): string {
  try {
    return process.cwd()
  } catch {
    return homedir()
  }
}

async function main(args: readonly string[]): Promise<number> {
  const command = [process.execPath, ...(isSea() ? [] : process.argv.slice(1, 2))]
  stretchSystemClock(process.env)
  const deps = { clock: systemClock, random: systemRandom, signal: interrupted.signal }
  // The listener runs all day, so it must not load the other commands.
  if (args[0] === 'vm' && args[1] === 'listen' && args[2] !== undefined) {
    const { listen } = await import('@muster/local-vm/computer/listener.ts')
    await listen(args[2], command, deps)
    return 0
  }
  const { readEnvironment } = await import('@muster/runtime/workstation/environment.ts')
  const environment = readEnvironment(process.env, {
    home: homedir(),
    hostname: hostname(),
    workingFolder: workingFolder(),
    command,
  })
  const { runCli } = await import('./run-cli.ts')
  return await runCli({
    ...deps,
    args,
    environment,
    streams: { input: process.stdin, output: process.stdout, errors: process.stderr },
  })
}

// No top-level await: the single executable is bundled as CommonJS.
void main(process.argv.slice(2)).then((exitCode) => {
  process.exitCode = exitCode
})
