import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import type { ContextVersion } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { retry } from '@muster/runtime/time/retry.ts'
import { type Checker, createChecker } from './checker.ts'
import { runClusterTour } from './cluster/cluster-tour.ts'
import type { DemoCluster } from './cluster/demo-cluster.ts'
import type { RunningCoordinator } from './coordinator.ts'
import { DemoError } from './demo-error.ts'
import type { RunningMachine } from './machine.ts'
import type { DemoAccount } from './seed.ts'
import { checkAliceTree } from './tree-checks.ts'

/** The running components that the tour uses. */
export interface TourOptions {
  readonly account: DemoAccount
  readonly machine: RunningMachine
  /** The tour kills it to show that the cluster keeps running. */
  readonly coordinator: RunningCoordinator
  /** Restarts the coordinator on the same port. */
  readonly startCoordinator: () => Promise<RunningCoordinator>
  readonly demo: DemoCluster
  readonly binFolder: string
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

const CONTEXT_NAME = 'alice-desktop'

/**
 * Pairs the machine through the real API and handshake, applies `alice-desktop.context` and verifies the result. Then
 * deploys a cluster to two clouds, updates it, lets it heal during a coordinator outage, and deletes it.
 *
 * @returns the exit code: 0 if all checks passed, otherwise 1
 */
export async function runTour(options: TourOptions): Promise<number> {
  const check = createChecker(options.write)
  options.write('\nPair: enter the PIN from the console')
  const pin = await options.machine.firstPin
  await refuseWrongPin(options, pin, check)
  const claimed = await claim(options, pin)
  check("the client receives the machine's details", claimed.claim.facts.hostname !== '')
  await claimed.connect()
  check('both sides proved the PIN to each other', true)
  const machine = await claimed.introduce(options.account.client)
  check("the machine trusts the owner's client", true)
  await applyAndCheck(options, machine, check)
  await runClusterTour({ ...options, api: options.account.api, check })
  const failed = check.failures()
  options.write(
    failed === 0 ? '\nThe tour is over; all checks passed.' : `\nThe tour is over; ${failed} checks failed.`,
  )
  return failed === 0 ? EXIT.done : EXIT.failed
}

async function applyAndCheck(options: TourOptions, machine: OwnedMachine, check: Checker): Promise<void> {
  const version = await versionOf(options)
  const proposal = {
    context: { id: version.contextId, name: version.contextName, version: version.version, digest: version.digest },
    text: version.body,
    isStrict: false,
  }
  options.write(`\nPlan: what ${CONTEXT_NAME} would change on this machine`)
  const plan = await machine.plan(proposal)
  if (plan.type === 'refused') throw new DemoError('tour-failed', `The machine rejected the context: ${plan.message}`)
  for (const change of plan.changes) options.write(`    ${change.summary}`)
  check('the plan has changes', plan.changes.length > 0)

  options.write('\nApply: watch the steps')
  const finished = await machine.apply(plan.ticket, (step) => {
    if (step.phase !== 'started') options.write(`    ${step.index}/${step.total} ${step.phase} ${step.address}`)
  })
  check(`the machine applied it in ${finished.summary.durationMs} ms`, finished.summary.outcome === 'applied')

  options.write("\nCheck: verify the machine's new state")
  const isRoot = process.getuid?.() === 0
  for (const { claim, passed } of await checkAliceTree(options.machine.root, isRoot)) check(claim, passed)
  check('the machine is listed with the context and version', await isListed(options))

  options.write('\nRepeat: plan the same context again')
  const again = await machine.plan(proposal)
  check('the plan is empty', again.type === 'planned' && again.changes.length === 0)
}

/** Whether the coordinator lists the machine with the context. Retries, since the report arrives after the apply. */
async function isListed({ account, signal }: TourOptions): Promise<boolean> {
  const probe = async () => {
    const [machine] = (await account.api.machines.list({ signal })).items
    const { context } = machine?.status ?? {}
    if (context?.name !== CONTEXT_NAME || context.version !== 1) throw new Error('not listed yet')
    return true
  }
  const pace = { attempts: 8, baseMs: 100, maxMs: 2000 }
  return retry(probe, { ...pace, clock: systemClock, random: systemRandom, signal }).catch(() => false)
}

async function versionOf({ account, signal }: TourOptions): Promise<ContextVersion> {
  const [context] = (await account.api.contexts.list({ name: CONTEXT_NAME, signal })).items
  if (context === undefined) throw new DemoError('tour-failed', `The sample context ${CONTEXT_NAME} is missing`)
  return account.api.contexts.version(context.id, context.latest.version, { signal })
}

function claim({ account, signal }: TourOptions, pin: string): Promise<ClaimedMachine> {
  return claimMachine({ api: account.api, pin: parsePin(pin), random: systemRandom, clock: systemClock, signal })
}

/** Checks that a PIN with a wrong secret half is rejected. */
async function refuseWrongPin(options: TourOptions, pin: string, check: Checker): Promise<void> {
  const last = pin.endsWith('B') ? 'C' : 'B'
  const guess = await claim(options, pin.slice(0, -1) + last)
  const error: unknown = await guess.connect().catch((cause: unknown) => cause)
  check(
    'a PIN with one wrong letter is rejected',
    error instanceof Error && 'code' in error && error.code === 'pin-wrong',
  )
  await guess.close()
}
