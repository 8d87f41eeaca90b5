import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline/promises'
import { setTimeout } from 'node:timers/promises'
import { findPhases, formatPhases } from './critical-path.ts'

/* It imports nothing of Muster's, so that it can also run beside the installed CLI, with only a copy of examples/. */

const HELP = `npm run acceptance -- [--yes] [OPTIONS OF "muster up"]

Tests Muster in your cloud account. It shows the plan and its cost, and asks. Then it starts a small cluster, runs the
tutorial's jobs, with a reboot of the head and the gateway in between, and removes everything. It has a gateway and a
configuration of its own, so your other clusters are not touched. If a step fails, it leaves a file for a bug report.`

const ROOT = join(import.meta.dirname, '../..')
const SIZES = ['--cpus', '1', '--memory', '4G', '--max-workers', '2']
/** These would make it use, and then remove, something that it has not created. */
const REFUSED = /^--(gateway|server|owner|add-cloud)(=|$)/
const TIMEOUT_MS = 30 * 60_000 * (Number(process.env['MUSTER_TIMEOUT_FACTOR']) || 1)
const POLL_MS = 3000
const BOOT_ID = 'cat /proc/sys/kernel/random/boot_id'
/** Shows what has been tested: the distribution, the kernel, and what AppArmor or SELinux enforces. */
const DESCRIBE_SYSTEM = `. /etc/os-release; echo "$PRETTY_NAME"; uname -srm
sudo -n grep enforce /sys/kernel/security/apparmor/profiles || getenforce || true`

const options = process.argv.slice(2).filter((arg) => arg !== '--yes' && arg !== '-y')
const name = `acceptance-${randomBytes(3).toString('hex')}`
const folder = resolve(name)
const own = { XDG_CONFIG_HOME: join(folder, 'config'), XDG_STATE_HOME: join(folder, 'state') }
const inherited = Object.entries(process.env).filter(([key]) => !/^MUSTER_(SERVER|TOKEN|CLIENT_KEY|CLUSTER)/.test(key))
const env = { ...Object.fromEntries(inherited), ...own, PATH: `${join(ROOT, 'bin')}:${process.env['PATH']}` }
const results: string[] = []
let phases: string | undefined
let interrupted = new AbortController()

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}

/** Runs a program in the current folder, where a `clouds.yaml` may be. @returns its output @throws if it fails */
async function run([program = '', ...args]: readonly string[], { cwd = '.', isQuiet = false } = {}): Promise<string> {
  const stdio = ['inherit', 'pipe', isQuiet ? 'ignore' : 'inherit'] as const
  const child = spawn(program, args, { cwd, env, stdio: [...stdio], timeout: TIMEOUT_MS, signal: interrupted.signal })
  let output = ''
  child.stdout?.on('data', (chunk) => {
    output += chunk
    if (!isQuiet) process.stdout.write(chunk)
  })
  const [code] = await once(child, 'close')
  if (code !== 0) throw new Error(`${program} ${args[0]} exited with ${code}`)
  return output.trim()
}

async function until(what: string, isDone: () => Promise<unknown>): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS
  while (!(await isDone().catch(() => false))) {
    assert(performance.now() < deadline, `Timed out waiting for ${what}`)
    await setTimeout(POLL_MS, undefined, { signal: interrupted.signal })
  }
}

/** @returns whether it has passed */
async function step(title: string, work: () => Promise<unknown>): Promise<boolean> {
  print(`\n== ${title}`)
  const startedAt = performance.now()
  const problem = await work().then(() => undefined, String)
  const seconds = `${Math.round((performance.now() - startedAt) / 1000)} s`.padStart(7)
  results.push(problem === undefined ? `passed ${seconds}  ${title}` : `FAILED ${seconds}  ${title}: ${problem}`)
  return problem === undefined
}

/** The clouds' clients keep their settings, but Muster starts without any. */
function prepareFolder(): void {
  const config = process.env['XDG_CONFIG_HOME'] || join(homedir(), '.config')
  mkdirSync(own.XDG_CONFIG_HOME, { recursive: true, mode: 0o700 })
  for (const entry of existsSync(config) ? readdirSync(config) : [])
    if (entry !== 'muster') symlinkSync(join(config, entry), join(own.XDG_CONFIG_HOME, entry))
  cpSync(join(ROOT, 'examples'), join(folder, 'examples'), {
    recursive: true,
    filter: (path) => !/\.png$|\/(fits|pi)$/.test(path),
  })
}

function readState(file: string) {
  return JSON.parse(readFileSync(join(own.XDG_CONFIG_HOME, 'muster', file), 'utf8'))
}

/** The cloud's name and the gateway's ID. `up` saves them before it creates anything. */
function findGateway(): readonly [cloud: string, { readonly gateway: string }] | undefined {
  const [file] = globSync('gateways/*.json', { cwd: join(own.XDG_CONFIG_HOME, 'muster') })
  if (file === undefined) return undefined
  const { cloudName, id } = readState(file)
  return [cloudName, { gateway: id }]
}

function runExample(example: string, args: string): Promise<string> {
  return run(['muster', 'run', '--cluster', name, ...args.split(' ')], { cwd: join(folder, 'examples', example) })
}

/** Prints the same phases as `npm run bench -- up`, so that a real cloud can correct that benchmark's model. */
async function timeFirstJob(started: number): Promise<void> {
  const up = Date.now()
  const cwd = join(folder, 'first-job')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'input'), 'b\na\n')
  await run(['muster', 'run', '--cluster', name, '--', 'sort', '--output=result', 'input'], { cwd })
  const times = { started, up, result: Date.now() }
  assert.equal(readFileSync(join(cwd, 'result'), 'utf8'), 'a\nb\n')
  await until("the worker's events", async () => {
    const { events } = JSON.parse(await run(['muster', 'cluster', 'events', name, '--json'], { isQuiet: true }))
    phases = formatPhases(findPhases(events, times))
    return true
  })
}

async function analyze(): Promise<void> {
  await runExample('analysis', '-- python analyze.py')
  assert(readFileSync(join(folder, 'examples/analysis/pendulum.png')).includes('PNG'), 'The plot has not come back')
}

async function sweep(): Promise<void> {
  await runExample('sweep', '--each data/*.csv -- python fit.py {}')
  const count = (part: string) => readdirSync(join(folder, 'examples/sweep', part)).length
  assert.equal(count('fits'), count('data'))
}

async function computePi(): Promise<void> {
  assert.match(await runExample('mpi', '--nodes 2 -- make run'), /pi = 3\.14159/)
}

async function reboot(): Promise<void> {
  const id = findGateway()?.[1].gateway
  const { addresses } = readState(`gateways/${id}.json`)
  const keys = join(own.XDG_CONFIG_HOME, 'muster/gateways')
  const login = [`-oHostKeyAlias=${id}`, `-oUserKnownHostsFile="${keys}/${id}.known_hosts"`, `-i${keys}/ssh-key`]
  const gateway = [...login, '-oIdentitiesOnly=yes', `-p${addresses.ports?.ssh ?? 22}`, `root@${addresses.public}`]
  const ssh = (host: readonly string[], command: string) =>
    run(['ssh', '-nT', '-oControlPath=none', '-oRemoteCommand=none', '-oServerAliveInterval=10', ...host, command], {
      isQuiet: true,
    })
  const [headBoot, gatewayBoot] = [await ssh([name], `echo kept >marker; ${BOOT_ID}`), await ssh(gateway, BOOT_ID)]
  // A reboot may cut the connection.
  await ssh([name], 'sudo -n systemctl reboot').catch(() => undefined)
  await ssh(gateway, 'systemctl reboot').catch(() => undefined)
  await until('the gateway', async () => (await ssh(gateway, BOOT_ID)) !== gatewayBoot)
  await until('the head', async () => (await ssh([name], `sinfo >/dev/null && ${BOOT_ID}`)) !== headBoot)
  await until('a healthy cluster', () => run(['muster', 'doctor', name, '--json'], { isQuiet: true }))
  assert.equal(await ssh([name], 'cat marker'), 'kept')
  print(`The head is back:\n${await ssh([name], DESCRIBE_SYSTEM)}`)
}

async function cleanUp(): Promise<void> {
  const [cloud, { gateway = '' } = {}] = findGateway() ?? []
  if (cloud === undefined) return
  await run(['muster', 'down', '--all', '--yes', '--delete-data'])
  const hasVolume = async () =>
    (await run(['muster', 'volume', 'list', '--cloud', cloud, '--json'], { isQuiet: true })).includes(gateway)
  if (!(await hasVolume())) return
  print(`Deleting ${name}.home, which "muster down" has kept.`)
  await run(['muster', 'volume', 'delete', `${name}.home`, '--cloud', cloud, '--yes', '--delete-data'])
  assert(!(await hasVolume()), 'The cloud still lists the volume')
}

async function confirm(): Promise<boolean> {
  print('\nThe test should take less than half an hour at that rate. Some clouds bill each started hour.')
  if (options.length < process.argv.length - 2) return true
  if (!process.stdin.isTTY) return false
  using lines = createInterface({ input: process.stdin, output: process.stdout })
  return /^y(es)?$/i.test(await lines.question('Run it? [y/N] ').catch(() => ''))
}

async function runSteps(up: readonly string[]): Promise<boolean> {
  const startedAt = Date.now()
  const hasPassed =
    (await step('muster up', () => run([...up, '--yes']))) &&
    (await step('A first job', () => timeFirstJob(startedAt))) &&
    (await step('A job with its software', analyze)) &&
    (await step('A reboot of the head and the gateway', reboot)) &&
    (await step('A sweep', sweep)) &&
    (await step('An MPI job on two workers', computePi))
  if (!hasPassed) await run(['muster', 'doctor', name, '--report', '--json'], { isQuiet: true }).catch(() => undefined)
  return hasPassed
}

async function main(): Promise<number> {
  if (options.some((arg) => arg === '--help' || REFUSED.test(arg))) {
    print(`${HELP}\nIt takes no option that names an existing gateway, coordinator or cluster.`)
    return options.includes('--help') ? 0 : 64
  }
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupted.abort())
  prepareFolder()
  const up = ['muster', 'up', name, ...SIZES, ...options]
  const isConfirmed = (await step('The plan', () => run([...up, '--dry-run']))) && (await confirm())
  const hasPassed = isConfirmed && (await runSteps(up))
  interrupted = new AbortController()
  const isClean = !isConfirmed || (await step('Removing everything', cleanUp))
  if (phases !== undefined) print(`\n${phases}`)
  print(`\n${results.join('\n')}`)
  if (!isConfirmed) print('Nothing was created.')
  else if (!hasPassed) print('Please attach muster-report-*.txt to a bug report, after you have read it.')
  if (isClean) for (const path of [folder, `${name}.yaml`]) rmSync(path, { recursive: true, force: true })
  else
    print(
      `Some resources may still cost money. With XDG_CONFIG_HOME=${own.XDG_CONFIG_HOME}, run "muster down --all", and then "muster volume delete ${name}.home".`,
    )
  return hasPassed && isClean ? 0 : 1
}

process.exitCode = await main()
