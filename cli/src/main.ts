import { homedir, hostname } from 'node:os'
import { isSea } from 'node:sea'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readEnvironment } from './environment.ts'
import { runCli } from './run-cli.ts'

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

// No top-level await: the single executable is bundled as CommonJS.
void runCli({
  args: process.argv.slice(2),
  environment: readEnvironment(process.env, {
    home: homedir(),
    hostname: hostname(),
    workingFolder: workingFolder(),
    command: [process.execPath, ...(isSea() ? [] : process.argv.slice(1, 2))],
  }),
  streams: { input: process.stdin, output: process.stdout, errors: process.stderr },
  fetch: (url, init) => fetch(url, init),
  clock: systemClock,
  random: systemRandom,
  signal: interrupted.signal,
}).then((exitCode) => {
  process.exitCode = exitCode
})
