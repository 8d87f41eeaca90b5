import { chmod, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { acceptRouted } from '@muster/runtime/process/accept-routed.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { ForwardingSettings } from '../config/agent-settings.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import { FORWARDING_FILE, type Forward, firstPortsOf, isSameForward, readTable } from './forwarding-table.ts'
import { allowedForwards, formatRules, NAT_TABLE } from './nat-rules.ts'
import { readOwnAddresses } from './public-machines.ts'

const INTERVAL_MS = 500
/** Interval between checks that the rules still exist. Restarting a firewall flushes them. */
const VERIFY_INTERVAL_MS = 10_000
const PROGRAM_TIMEOUT_MS = 30_000
const IP_FORWARD = '/proc/sys/net/ipv4/ip_forward'
const HINT = 'Run it as root, with the packages nftables and conntrack installed.'

/** Dependencies of `runForwarder`. */
export interface ForwarderDeps {
  readonly clock: Clock
  readonly log: Log
  readonly settings: ForwardingSettings
  readonly stateFolder: string
  readonly hasBastion: boolean
}

/**
 * Keeps the kernel's NAT rules in line with the agent's table until the signal aborts. The rules then stay, so that a
 * restart interrupts no connection.
 *
 * @throws {AgentError} cannot-forward
 */
export async function runForwarder(deps: ForwarderDeps, signal: AbortSignal): Promise<void> {
  const { clock, log, settings } = deps
  let current: { readonly table: readonly Forward[]; readonly rules: string } | undefined
  let verifiedAt = clock.monotonic()
  try {
    while (!signal.aborted) {
      if (clock.monotonic() - verifiedAt >= VERIFY_INTERVAL_MS) {
        verifiedAt = clock.monotonic()
        await enableRouting(deps)
        if (!(await run(clock, ['nft', 'list', 'table', ...NAT_TABLE])).output.includes('masquerade'))
          current = undefined
      }
      const host = { ports: settings.ports, addresses: readOwnAddresses(), hasBastion: deps.hasBastion }
      const desired = (await readTable(join(deps.stateFolder, FORWARDING_FILE))) ?? []
      const table = allowedForwards(desired, host)
      const rules = formatRules(table, host)
      if (rules !== current?.rules) {
        await enableRouting(deps)
        const { exitCode, output } = await run(clock, ['nft', '-f', '-'], rules)
        if (exitCode !== 0) throw new AgentError('cannot-forward', `nft failed: ${output}`, { hint: HINT })
        await flushFlows(deps, current?.table, table)
        await writeStatus(settings.statusFile, table)
        log.info({ table, rejected: desired.length - table.length }, 'applied the forwarding table')
        current = { table, rules }
      }
      await clock.sleep(INTERVAL_MS, signal).catch(() => undefined)
    }
  } finally {
    await rm(settings.statusFile, { force: true })
  }
}

async function enableRouting({ clock, log, settings: { ports } }: ForwarderDeps): Promise<void> {
  try {
    if ((await readFile(IP_FORWARD, 'utf8')).trim() !== '1') await writeFile(IP_FORWARD, '1')
  } catch (cause) {
    const message = `Cannot write ${IP_FORWARD}: ${systemCode(cause)}`
    throw new AgentError('cannot-forward', message, { hint: HINT, cause })
  }
  const match = ['-m', 'conntrack', '--ctstate', 'DNAT', '--ctorigdstport', `${ports.first}:${ports.last}`]
  const problem = await acceptRouted(clock, match)
  if (problem !== undefined) log.warn({ problem }, 'the firewall may drop forwarded packets')
}

/**
 * NAT rules see only the first packet of a flow, and WireGuard's keepalives never let a flow expire. It would keep going
 * to the old machine, or to no machine if it began before the rule.
 *
 * @param before - undefined if unknown
 */
async function flushFlows(
  { clock, settings }: ForwarderDeps,
  before: readonly Forward[] | undefined,
  after: readonly Forward[],
): Promise<void> {
  for (const port of firstPortsOf(settings.ports)) {
    const entryIn = (table: readonly Forward[]) => table.find((one) => one.port === port)
    if (before !== undefined && isSameForward(entryIn(before), entryIn(after))) continue
    const { exitCode, output } = await run(clock, ['conntrack', '-D', '-p', 'udp', '--orig-port-dst', `${port}`])
    // It also exits with 1 if there was nothing to delete.
    if (exitCode !== 0 && !output.includes('0 flow entries'))
      throw new AgentError('cannot-forward', `conntrack failed: ${output}`, { hint: HINT })
  }
}

/** The agent's user must be able to read it, whatever the umask. */
async function writeStatus(path: string, table: readonly Forward[]): Promise<void> {
  const created = await mkdir(dirname(path), { recursive: true })
  if (created !== undefined) await chmod(dirname(path), 0o755)
  await writeFile(`${path}.new`, JSON.stringify(table))
  await chmod(`${path}.new`, 0o644)
  await rename(`${path}.new`, path)
}

async function run(clock: Clock, argv: readonly [string, ...string[]], input = '') {
  const env = environmentFor(ROOT_ACCOUNT)
  const { exitCode, startError, output } = await runProgram({ argv, env, clock, input, timeoutMs: PROGRAM_TIMEOUT_MS })
  return { exitCode, output: startError ?? Buffer.from(output).toString().trim() }
}
