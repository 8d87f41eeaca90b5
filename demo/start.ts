import { once } from 'node:events'
import { join, resolve } from 'node:path'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { createDemoCluster } from './cluster/demo-cluster.ts'
import { showDemo } from './cluster/show-demo.ts'
import { type RunningCoordinator, startCoordinator } from './coordinator.ts'
import { openWorldFolder } from './folder.ts'
import { type RunningMachine, startMachine } from './machine.ts'
import { decodeWorldOptions, WORLD_HELP, type WorldOptions } from './options.ts'
import { loadRecord } from './record.ts'
import { openAccount, type WorldAccount } from './seed.ts'
import { startWorldProvider, WORLD_PEOPLE, type WorldProvider } from './sign-on.ts'
import { runTour } from './tour.ts'
import { WorldError } from './world-error.ts'

/** Entry of `npm start`: the whole system on this machine. */
const checkout = join(import.meta.dirname, '..')
const binFolder = join(checkout, 'bin')
const samples = join(checkout, 'contexts/library')

const write = (line: string) => process.stdout.write(`${line}\n`)

interface Stage {
  readonly folder: string
  readonly options: WorldOptions
  readonly coordinator: RunningCoordinator
  readonly startAgain: () => Promise<RunningCoordinator>
  /** Where it was the last time. */
  readonly earlierUrl: string | undefined
  readonly account: WorldAccount
  readonly signal: AbortSignal
}

async function main(signal: AbortSignal): Promise<number> {
  const options = decodeWorldOptions(process.argv.slice(2))
  if (options.isHelp) {
    process.stdout.write(WORLD_HELP)
    return EXIT.done
  }
  const folder = await openWorldFolder(options.dataFolder, process.cwd())
  try {
    return await runWorld(folder.path, options, signal)
  } finally {
    await folder.dispose()
  }
}

async function runWorld(folder: string, options: WorldOptions, signal: AbortSignal): Promise<number> {
  write('Starting the coordinator …')
  const provider = await startWorldProvider(folder)
  try {
    return await runCoordinator(folder, options, provider, signal)
  } finally {
    await provider.stop()
  }
}

async function runCoordinator(
  folder: string,
  options: WorldOptions,
  { configFile, serve }: WorldProvider,
  signal: AbortSignal,
): Promise<number> {
  const wish = {
    configFile,
    binFolder,
    dataFolder: join(folder, 'coordinator'),
    distFolder: options.distFolder === undefined ? undefined : resolve(options.distFolder),
    signal,
  }
  const earlierUrl = (await loadRecord(folder))?.coordinatorUrl
  const coordinator = await startCoordinator({ ...wish, earlierUrl })
  serve(coordinator.url)
  const startAgain = () => startCoordinator({ ...wish, earlierUrl: coordinator.url })
  try {
    const account = await openAccount(coordinator.url, folder, samples)
    return await runMachines({ folder, options, coordinator, startAgain, earlierUrl, account, signal })
  } finally {
    await coordinator.stop()
  }
}

/** The machine that is paired, and beside it a cluster on two clouds. */
async function runMachines(stage: Stage): Promise<number> {
  const { folder, options, coordinator, startAgain, earlierUrl, account, signal } = stage
  if (!options.isTour) showAccount(coordinator.url, account)
  const demo = createDemoCluster({
    ...{ account, binFolder, signal },
    ...{ folder: join(folder, 'cluster'), queueFolder: join(folder, 'queue') },
  })
  let machine: RunningMachine | undefined
  try {
    machine = await startMachine({
      binFolder,
      folder: join(folder, 'machine'),
      coordinatorUrl: coordinator.url,
      earlierUrl,
      onConsole: (line) => write(`  console │ ${line}`),
      signal,
    })
    if (options.isTour) {
      const parts = { account, machine, coordinator, startCoordinator: startAgain, demo }
      return await runTour({ ...parts, binFolder, write, signal })
    }
    showFirstSteps(machine)
    const { shownPin } = machine
    void showDemo({ demo, coordinator, write, signal }).then(() => {
      if (!signal.aborted) showPinAgain(coordinator.url, shownPin())
    })
    return await watch(stage, machine)
  } finally {
    await Promise.all([machine?.stop(), demo.stop()])
  }
}

function showAccount(url: string, { login, password, isOld }: WorldAccount): void {
  write('')
  write(`  Pages     ${url}`)
  write(`  Account   ${login}`)
  write(`  Password  ${password.reveal()}${isOld ? '  (unless you have changed it)' : ''}`)
  const colleagues = WORLD_PEOPLE.map((person) => person.login).join(' or ')
  write(`  Or sign in with the laboratory, as ${colleagues}, with any password.`)
}

function showFirstSteps({ root }: RunningMachine): void {
  write('')
  write('  1. Open the pages and sign in.')
  write('  2. Choose "Pair a machine" and type the PIN that the console below shows.')
  write('  3. Choose a context, look at the plan, apply it, and watch the machine become it.')
  write('')
  write('  To pair the machine again, give it a new PIN from another terminal in this folder:')
  write('')
  write(`    bin/muster-agent pair --yes --root ${root}`)
  write('')
  write('  Ctrl-C ends everything. Below is the console of the machine; a cluster follows in a moment.')
  write('')
}

/** What is said about the cluster may have moved the console of the machine out of the window. */
function showPinAgain(url: string, pin: string | undefined): void {
  if (pin !== undefined) write(`  Your machine still waits: type its PIN ${pin} at ${url}/pair\n`)
}

/** Waits until the signal aborts, or a program ends by itself and nothing can go on. Without a coordinator, all else can. */
async function watch({ coordinator: first, startAgain, signal }: Stage, machine: RunningMachine): Promise<number> {
  let coordinator = first
  try {
    for (;;) {
      await Promise.race([aborted(signal), coordinator.ended, machine.ended])
      if (signal.aborted) return EXIT.done
      if (machine.hasEnded()) throw partEnded('The agent of the machine', await machine.ended, [])
      const code = await coordinator.ended
      if (code !== null) throw partEnded('The coordinator', code, coordinator.log())
      write('\n  The coordinator was killed; all else goes on. Press Enter here to start it again.\n')
      await enterPressed(signal)
      coordinator = await startAgain()
      write(`\n  The coordinator is back, at ${coordinator.url}. To kill it again: kill -9 ${coordinator.pid}\n`)
    }
  } finally {
    await coordinator.stop()
  }
}

function partEnded(what: string, code: number | null, log: readonly string[]): WorldError {
  const how = code === null ? 'was killed' : `has ended with exit code ${code}`
  return new WorldError('part-ended', [`${what} ${how}; everything else is stopped too.`, ...log.slice(-5)].join('\n'))
}

/** @throws the signal's reason */
async function enterPressed(signal: AbortSignal): Promise<void> {
  try {
    // Listening alone does not undo the pause of the last time.
    process.stdin.resume()
    await once(process.stdin, 'data', { signal })
  } finally {
    process.stdin.pause()
  }
}

const { drain, now } = stopSignals()
now.addEventListener('abort', () => process.exit(EXIT.failed))
try {
  process.exitCode = await main(drain)
} catch (error) {
  if (drain.aborted) process.exitCode = EXIT.done
  else if (!(error instanceof WorldError)) throw error
  else {
    process.stderr.write(`${error.message}\n${error.hint === undefined ? '' : `${error.hint}\n`}`)
    process.exitCode = error.code === 'usage' ? EXIT.usage : EXIT.failed
  }
}
