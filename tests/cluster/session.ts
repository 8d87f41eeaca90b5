import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { PROJECT_ROOT } from '../program.ts'
import { startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'

/** `session.ts --test TEST…|--open`: runs inside the control network of the two clouds. See `main.ts`. */
async function main(mode: string | undefined, tests: readonly string[]): Promise<number> {
  if (mode === '--open') {
    await stayOpen()
    return 0
  }
  const vitest = [join(PROJECT_ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--root', import.meta.dirname]
  const child = spawn(process.execPath, [...vitest, ...tests.map((name) => `${name}.system.test.ts`)], {
    stdio: 'inherit',
  })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => child.kill(signal))
  const [code] = await once(child, 'exit')
  return typeof code === 'number' ? code : 1
}

/** Keeps the cluster running for manual inspection. */
async function stayOpen(): Promise<void> {
  const ended = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  const { folder } = readBed()
  await using batch = await startBatchCluster(report)
  await batch.publish('spring')
  report(`\nOpen a shell in which "muster" is signed in:\n  ${batch.shell}`)
  report(`Then, for example:\n  muster up ${batch.define(4)}`)
  report(
    `List the instances as an administrator:\n  LXD_DIR=${folder}/lxd LXD_CONF=${folder}/lxc lxc list --all-projects`,
  )
  report('\nPress Ctrl-C to stop everything.')
  await ended
}

function report(line: string): void {
  process.stdout.write(`${line}\n`)
}

process.exitCode = await main(process.argv[2], process.argv.slice(3))
