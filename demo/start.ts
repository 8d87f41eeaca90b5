import { once } from 'node:events'
import { join } from 'node:path'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { createDemoCluster } from './cluster/demo-cluster.ts'
import { printClusterInstructions } from './cluster/print-instructions.ts'
import { type RunningCoordinator, startCoordinator } from './coordinator.ts'
import { DemoError } from './demo-error.ts'
import { startBuildingDownloads } from './downloads.ts'
import { openDemoFolder } from './folder.ts'
import { type RunningMachine, startMachine } from './machine.ts'
import { DEMO_HELP, type DemoOptions, parseDemoOptions } from './options.ts'
import type { RunningProgram } from './program.ts'
import { type DemoAccount, openAccount } from './seed.ts'
import { DEMO_USERS, type DemoProvider, startDemoProvider } from './sign-on.ts'
import { loadState } from './state-file.ts'
import { runTour } from './tour.ts'

/** Entry point of `npm start`, which runs the whole system on this machine. */
const checkout = join(import.meta.dirname, '..')
const binFolder = join(checkout, 'bin')
const samples = join(checkout, 'contexts/library')

/** The number of jobs that the cluster starts with. They keep four workers busy for about five minutes. */
const FIRST_JOBS = 40

const write = (line: string) => process.stdout.write(`${line}\n`)

interface Stage {
  readonly folder: string
  readonly options: DemoOptions
  readonly coordinator: RunningCoordinator
  readonly startAgain: () => Promise<RunningCoordinator>
  /** The coordinator's URL in the previous run. */
  readonly previousUrl: string | undefined
  readonly account: DemoAccount
  readonly signal: AbortSignal
}

async function main(signal: AbortSignal): Promise<number> {
  const options = parseDemoOptions(process.argv.slice(2))
  if (options.isHelp) {
    process.stdout.write(DEMO_HELP)
    return EXIT.done
  }
  if (options.isTour && process.platform !== 'linux')
    throw new DemoError('usage', 'The tour needs Linux, because it runs the agents', { hint: 'Omit --tour.' })
  const folder = await openDemoFolder(options.dataFolder, process.cwd())
  try {
    return await runDemo(folder.path, options, signal)
  } finally {
    await folder.dispose()
  }
}

async function runDemo(folder: string, options: DemoOptions, signal: AbortSignal): Promise<number> {
  write('Starting the coordinator …')
  const provider = await startDemoProvider(folder)
  try {
    return await runCoordinator(folder, options, provider, signal)
  } finally {
    await provider.stop()
  }
}

async function runCoordinator(
  folder: string,
  options: DemoOptions,
  { configFile, serve }: DemoProvider,
  signal: AbortSignal,
): Promise<number> {
  const startOptions = {
    configFile,
    binFolder,
    dataFolder: join(folder, 'coordinator'),
    distFolder: join(folder, 'release'),
    signal,
  }
  const previousUrl = (await loadState(folder))?.coordinatorUrl
  const coordinator = await startCoordinator({ ...startOptions, previousUrl })
  serve(coordinator.url)
  const startAgain = () => startCoordinator({ ...startOptions, previousUrl: coordinator.url })
  try {
    const account = await openAccount(coordinator.url, folder, samples, coordinator.setupToken)
    const run = process.platform === 'linux' ? runMachines : runWithoutMachines
    return await run({ folder, options, coordinator, startAgain, previousUrl, account, signal })
  } finally {
    await coordinator.stop()
  }
}

/** Runs only the coordinator, on a system that the agents do not support. */
async function runWithoutMachines({ coordinator, account, signal }: Stage): Promise<number> {
  showAccount(coordinator.url, account)
  write(
    '\n  The demo cluster and the machine to pair need Linux, so only the web UI runs here. Press Ctrl-C to stop it.',
  )
  write('  To start a real cluster from this computer, run: bin/muster up')
  await Promise.race([aborted(signal), coordinator.ended])
  if (signal.aborted) return EXIT.done
  throw partEnded('The coordinator', await coordinator.ended, coordinator.log())
}

/** Runs the machine to pair and the two-cloud demo cluster. */
async function runMachines(stage: Stage): Promise<number> {
  const { folder, options, coordinator, startAgain, previousUrl, account, signal } = stage
  if (!options.isTour) showAccount(coordinator.url, account)
  const demo = createDemoCluster({
    account,
    binFolder,
    signal,
    folder: join(folder, 'cluster'),
    queueFolder: join(folder, 'queue'),
    jobs: options.isTour || options.isIdle ? 0 : FIRST_JOBS,
  })
  let machine: RunningMachine | undefined
  let builder: RunningProgram | undefined
  try {
    machine = await startMachine({
      binFolder,
      folder: join(folder, 'machine'),
      coordinatorUrl: coordinator.url,
      previousUrl,
      onConsole: (line) => write(`  console │ ${line}`),
      signal,
    })
    if (options.isTour) {
      const parts = { account, machine, coordinator, startCoordinator: startAgain, demo }
      return await runTour({ ...parts, binFolder, write, signal })
    }
    showFirstSteps(machine)
    builder = startBuildingDownloads(folder, coordinator.url, write)
    const { shownPin } = machine
    void printClusterInstructions({ demo, coordinator, write, signal }).then(() => {
      if (!signal.aborted) showPinAgain(coordinator.url, shownPin())
    })
    return await watch(stage, machine)
  } finally {
    await Promise.all([machine?.stop(), builder?.stop(), demo.stop()])
  }
}

function showAccount(url: string, { login, password, clientKey, isOld }: DemoAccount): void {
  write('')
  write(`  Web UI    ${url}`)
  write(`  Account   ${login}`)
  write(`  Password  ${password.reveal()}${isOld ? '  (unless you have changed it)' : ''}`)
  const logins = DEMO_USERS.map((person) => person.login).join(' or ')
  write(`  Or use single sign-on ("the laboratory") as ${logins}, with any password.`)
  write('')
  write('  Open the web UI with this link the first time. It lets your browser change the demo cluster:')
  write(`  ${url}/#key=${clientKey.reveal()}`)
}

function showFirstSteps({ root }: RunningMachine): void {
  write('')
  write('  1. Open the web UI and sign in.')
  write('  2. Choose "Pair a machine" and enter the PIN from the console below.')
  write('  3. Choose a context, review the plan, and apply it.')
  write('')
  write('  To pair the machine again, generate a new PIN from another terminal in this folder:')
  write('')
  write(`    bin/muster-agent pair --yes --root ${root}`)
  write('')
  write("  Press Ctrl-C to stop everything. The machine's console is below; a demo cluster starts shortly.")
  write('')
}

/** Repeats the PIN, since the cluster instructions may have scrolled it out of view. */
function showPinAgain(url: string, pin: string | undefined): void {
  if (pin !== undefined) write(`  Your machine is still waiting to be paired: enter the PIN ${pin} at ${url}/pair\n`)
}

/** Waits until the signal aborts or a required process exits. A killed coordinator can be restarted instead. */
async function watch({ coordinator: first, startAgain, signal }: Stage, machine: RunningMachine): Promise<number> {
  let coordinator = first
  try {
    for (;;) {
      await Promise.race([aborted(signal), coordinator.ended, machine.ended])
      if (signal.aborted) return EXIT.done
      if (machine.hasEnded()) throw partEnded("The machine's agent", await machine.ended, [])
      const code = await coordinator.ended
      if (code !== null) throw partEnded('The coordinator', code, coordinator.log())
      write('\n  The coordinator was killed; everything else keeps running. Press Enter to restart it.\n')
      await enterPressed(signal)
      coordinator = await startAgain()
      write(`\n  The coordinator is back at ${coordinator.url}. To kill it again: kill -9 ${coordinator.pid}\n`)
    }
  } finally {
    await coordinator.stop()
  }
}

function partEnded(what: string, code: number | null, log: readonly string[]): DemoError {
  const how = code === null ? 'was killed' : `exited with code ${code}`
  return new DemoError('part-ended', [`${what} ${how}; stopping everything else.`, ...log.slice(-5)].join('\n'))
}

/** @throws the signal's reason */
async function enterPressed(signal: AbortSignal): Promise<void> {
  try {
    // Adding a listener does not resume a stream that was explicitly paused.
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
  else if (!(error instanceof DemoError)) throw error
  else {
    process.stderr.write(`${error.message}\n${error.hint === undefined ? '' : `${error.hint}\n`}`)
    process.exitCode = error.code === 'usage' ? EXIT.usage : EXIT.failed
  }
}
