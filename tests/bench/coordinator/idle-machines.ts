import { randomBytes } from 'node:crypto'
import { loadavg } from 'node:os'
import { fileURLToPath } from 'node:url'
import { createIds } from '@muster/coordinator/ids.ts'
import { openStore } from '@muster/coordinator/store/store.ts'
import { hashToken, issueToken } from '@muster/coordinator/token.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import { MAX_EXCHANGE_WAIT_MS, type MachineExchange } from '@muster/protocol/wire/machines/orders.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { readFilledIn } from '../../library.ts'
import { explainMissing } from '../../needs/missing.ts'
import { startProgram } from '../../program.ts'
import { type Person, signUp } from '../../running/account.ts'
import { startMachine } from '../../running/agent.ts'
import { proposalOf } from '../../running/claim.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { ownByPin } from '../../running/own.ts'
import { copyTree } from '../../trees/debian-tree.ts'
import { until } from '../../until.ts'
import { processUsage } from '../process-usage.ts'
import type { Benchmark, BenchResult } from '../report.ts'
import { median } from '../statistics.ts'

const MACHINES = 1000
/** Observation window. Each machine polls twice in it. */
const WATCH_MS = 2 * MAX_EXCHANGE_WAIT_MS
const PLANS = 20
/** Time that a user needs to read a plan. Without a pause, the agent would hit its limit of one request per second. */
const READING_MS = 3000
const STATUS: MachineStatus = { state: 'paired', hostname: 'vm', addresses: ['192.0.2.1'], agentVersion: '0.1.0' }
const IDLE: MachineExchange = { status: STATUS, keyring: 0, responses: [], received: [], waitMs: MAX_EXCHANGE_WAIT_MS }

/**
 * Compares the cost of machines that long-poll for orders with a bare Fastify server that keeps as many requests open.
 * Also measures how quickly a real agent among them returns a plan.
 */
export const idleMachines: Benchmark = {
  name: 'machines',
  title: `${MACHINES} idle machines on one coordinator, and plan latency for a real agent among them`,
  missing: () => explainMissing('trees'),
  async run({ runs, report }) {
    const ending = new AbortController()
    const coordinator = await startCoordinator({ hasMesh: false })
    const bare = startProgram(process.execPath, [fileURLToPath(new URL('./bare-fastify.ts', import.meta.url))])
    try {
      const bareUrl = await until('the bare Fastify', () => /^http:\S+/m.exec(bare.stdout())?.[0])
      const owner = await signUp(coordinator.url)
      const machines = await addMachines(coordinator.dataFolder, owner)
      const counts = { coordinator: 0, bare: 0 }
      report(`machines: ${MACHINES} connect within ${MAX_EXCHANGE_WAIT_MS / 1000} s`)
      const running = machines.flatMap(({ token }, index) => {
        const delayMs = (index / MACHINES) * MAX_EXCHANGE_WAIT_MS
        return [
          runMachine(coordinator.url, { token, delayMs }, ending.signal, () => counts.coordinator++),
          pollForever(`${bareUrl}/wait`, delayMs, ending.signal, () => counts.bare++),
        ]
      })
      const failed = Promise.all(running)
      const watch = async () => {
        await systemClock.sleep(MAX_EXCHANGE_WAIT_MS)
        report(`machines: watching them for ${WATCH_MS / 1000} s`)
        const usageOf = () => [processUsage(coordinator.program().pid), processUsage(bare.pid)] as const
        const [before, requested] = [usageOf(), { ...counts }]
        await systemClock.sleep(WATCH_MS)
        const after = usageOf()
        const rows = [after[0], after[1]].map((usage, at) => ({
          'processor %': (100 * (usage.cpuMs - (before[at]?.cpuMs ?? 0))) / WATCH_MS,
          'memory MiB': usage.rssMiB,
        }))
        const perMinute = ((counts.coordinator - requested.coordinator) / MACHINES / WATCH_MS) * 60_000
        report('machines: requesting plans from a real agent')
        const planMs = await timePlans(coordinator.url, runs < 10 ? 5 : PLANS)
        return resultOf(rows, perMinute, planMs)
      }
      return await Promise.race([
        watch(),
        failed.then(() => Promise.reject(new Error('the machines stopped unexpectedly'))),
      ])
    } finally {
      ending.abort()
      await coordinator.stop()
      await bare.stop()
    }
  },
}

interface Machine {
  readonly id: string
  readonly token: string
}

/** Inserts machines directly into a running coordinator's store, because pairing this many would dominate the run. */
async function addMachines(folder: string, owner: Person): Promise<readonly Machine[]> {
  const { account } = await owner.api.accounts.session()
  const ids = createIds({ clock: systemClock, random: systemRandom })
  const machines = Array.from({ length: MACHINES }, () => ({ id: ids('mch'), token: issueToken('msm', systemRandom) }))
  const store = await openStore({ kind: 'sqlite', folder }, { mustExist: true })
  const now = systemClock.now()
  await store.write(async (tx) => {
    for (const { id, token } of machines) {
      const publicKey = randomBytes(32).toString('base64url')
      const times = { pairedAt: now, lastSeenAt: now }
      const fixed = {
        ownerId: account.id,
        name: 'vm',
        revision: 1,
        keys: null,
        pinRequest: null,
        runs: null,
        status: STATUS,
      }
      await tx.machines.insert({ id, tokenHash: hashToken(token), publicKey, ...times, ...fixed })
    }
  })
  await store.close()
  return machines
}

/** Simulates a machine that polls for orders and never receives one. */
async function runMachine(
  baseUrl: string,
  { token, delayMs }: { readonly token: string; readonly delayMs: number },
  signal: AbortSignal,
  onRequest: () => void,
): Promise<void> {
  const api = createApiClient({ baseUrl, fetch, random: systemRandom, token: new Secret(token) })
  await untilEnd(signal, async () => {
    await systemClock.sleep(delayMs, signal)
    for (;;) {
      onRequest()
      await api.machines.exchange(IDLE, { signal })
    }
  })
}

async function pollForever(url: string, delayMs: number, signal: AbortSignal, onRequest: () => void): Promise<void> {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(IDLE),
    signal,
  }
  await untilEnd(signal, async () => {
    await systemClock.sleep(delayMs, signal)
    for (;;) {
      onRequest()
      await (await fetch(url, request)).text()
    }
  })
}

async function untilEnd(signal: AbortSignal, task: () => Promise<void>): Promise<void> {
  try {
    await task()
  } catch (error) {
    if (!signal.aborted) throw error
  }
}

/**
 * Pairs a real agent and requests plans as the web UI does: each order is signed and sealed, and each response is
 * decrypted and verified.
 *
 * @returns the latency of each plan in milliseconds
 */
async function timePlans(url: string, count: number): Promise<readonly number[]> {
  using tree = await copyTree()
  const agent = startMachine(url, tree.root)
  try {
    const machine = await ownByPin(await signUp(url, 'bob'), await agent.pin())
    const proposal = proposalOf('lhc-desktop', readFilledIn('lhc-desktop'))
    const times: number[] = []
    while (times.length < count) {
      const start = performance.now()
      const plan = await machine.plan(proposal)
      times.push(performance.now() - start)
      if (plan.type !== 'planned' || plan.changes.length === 0) throw new Error('the machine planned no change')
      await systemClock.sleep(READING_MS)
    }
    return times
  } finally {
    await agent.stop()
  }
}

function resultOf(
  rows: readonly Readonly<Record<string, number>>[],
  perMinute: number,
  planMs: readonly number[],
): BenchResult {
  const [own = {}, bare = {}] = rows
  const ratios = Object.entries(own).map(([name, value]) => [name, value / (bare[name] || 1)])
  const slowest = Math.max(...planMs)
  const processor = own['processor %'] ?? Number.NaN
  return {
    name: 'machines',
    title: idleMachines.title,
    rows: [
      { what: 'coordinator', numbers: own },
      { what: 'bare Fastify', numbers: bare },
      { what: 'coordinator / bare Fastify', numbers: Object.fromEntries(ratios) },
      {
        what: 'click to plan',
        numbers: { 'first ms': planMs[0] ?? Number.NaN, 'median ms': median(planMs), 'slowest ms': slowest },
      },
    ],
    targets: [
      { goal: 'at most 5 % of a core', measured: processor, isMet: processor <= 5 },
      { goal: 'at most 2 requests per minute from an idle machine', measured: perMinute, isMet: perMinute <= 2 },
      { goal: 'each plan within 2000 ms of the click', measured: slowest, isMet: slowest <= 2000 },
    ],
    notes: [
      'the coordinator checks for orders and records when each machine was last seen; bare Fastify does nothing',
      `plans are for lhc-desktop.context in a Debian tree, ${READING_MS / 1000} s apart; page rendering is not included`,
      `machines and servers share the CPUs; load average ${loadavg()[0]?.toFixed(1)} at the end`,
    ],
  }
}
