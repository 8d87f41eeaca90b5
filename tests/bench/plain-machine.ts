import { randomBytes } from 'node:crypto'
import { appendFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { type PlainMachine, startPlainMachine } from '../plain-machine/machine.ts'
import { outputOf, startProgram } from '../program.ts'

/** A machine without a batch system, behind a slow link. */
export interface PlainRig extends AsyncDisposable {
  readonly machine: PlainMachine
  /** Runs commands in a folder of the laptop. @returns seconds */
  time(folder: string, commands: string): Promise<number>
}

/** Starts the machine, which the laptop knows as `lab`, and allows jobs on it. */
export async function startPlainRig(roundTripMs: number): Promise<PlainRig> {
  const { file } = await cachedBuild({ name: 'muster' })
  await using stack = new AsyncDisposableStack()
  const machine = stack.use(await startPlainMachine())
  const proxy = `'${process.execPath}' '${join(import.meta.dirname, 'slow-proxy.ts')}' %h %p ${roundTripMs}`
  const entry = `Host lab\nHostName 127.0.0.1\nPort ${machine.port}\nProxyCommand ${proxy}\n`
  appendFileSync(join(machine.home, '.ssh/config'), entry)
  // A virtual environment on this process's PATH would become the software of every job.
  const options = { env: { ...machine.env, MUSTER_CLUSTER: 'lab' }, path: ['/usr/bin'] }

  async function time(cwd: string, commands: string): Promise<number> {
    const startedAt = systemClock.monotonic()
    await outputOf(startProgram('sh', ['-ec', `muster() { '${file}' "$@"; }\n${commands}`], { ...options, cwd }))
    return (systemClock.monotonic() - startedAt) / 1000
  }
  await time(machine.project(), 'muster run --allow-direct -- true')
  const started = stack.move()
  return { machine, time, [Symbol.asyncDispose]: () => started.disposeAsync() }
}

/** Times a sweep that starts with nothing on the machine, and checks that each task has a result and a log. */
export async function timePlainTasks(
  { machine, time }: PlainRig,
  { tasks, inputBytes }: Readonly<Record<'tasks' | 'inputBytes', number>>,
  commands: string,
): Promise<number> {
  await machine.run('rm -rf project muster-runs/.projects')
  const folder = machine.project({ 'task.sh': 'head -c 100 input >result-$1\necho done\n' })
  writeFileSync(join(folder, 'input'), randomBytes(inputBytes))
  const seconds = await time(folder, commands)
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  for (const pattern of [/^result-/, /\.log$/]) {
    const count = names.filter((name) => pattern.test(name)).length
    if (count !== tasks) throw new Error(`${count} of ${tasks} files like ${pattern} came back from: ${commands}`)
  }
  return seconds
}
