import { type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import type { ContextVersion } from '@muster/protocol/wire/contexts.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { retry } from '@muster/runtime/time/retry.ts'
import type { DemoCluster } from './cluster/demo-cluster.ts'
import { showCluster } from './cluster/show-cluster.ts'
import type { RunningCoordinator } from './coordinator.ts'
import { createJudge, type Judge } from './judge.ts'
import type { RunningMachine } from './machine.ts'
import type { WorldAccount } from './seed.ts'
import { checkAliceTree } from './tree-checks.ts'
import { WorldError } from './world-error.ts'

/** The running parts that the tour uses. */
export interface TourOptions {
  readonly account: WorldAccount
  readonly machine: RunningMachine
  /** Killed in the end: the cluster goes on without it. */
  readonly coordinator: RunningCoordinator
  /** Starts it again where it was. */
  readonly startCoordinator: () => Promise<RunningCoordinator>
  readonly demo: DemoCluster
  readonly binFolder: string
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

const CONTEXT_NAME = 'alice-desktop'

/**
 * Pairs the machine through the real API with the real handshake, applies `alice-desktop.context`, and checks the result; then
 * deploys a cluster on two clouds, changes it, lets it heal while its coordinator is dead, and deletes it.
 *
 * @returns the exit code: 0 when every check held, 1 otherwise
 */
export async function runTour(options: TourOptions): Promise<number> {
  const judge = createJudge(options.write)
  options.write('\nPair: type the PIN that the console shows')
  const pin = await options.machine.firstPin
  await refuseWrongPin(options, pin, judge)
  const claimed = await claim(options, pin)
  judge('the page is told which machine it is', claimed.claim.facts.hostname !== '')
  await claimed.connect()
  judge('both sides proved the PIN to each other', true)
  const machine = await claimed.introduce(await openTourClient(options))
  judge('the machine knows who may give it orders', true)
  await applyAndCheck(options, machine, judge)
  await showCluster({ ...options, api: options.account.api, judge })
  const failed = judge.failures()
  options.write(failed === 0 ? '\nThe tour is over; every check held.' : `\nThe tour is over; ${failed} checks failed.`)
  return failed === 0 ? EXIT.done : EXIT.failed
}

/** A client for this tour alone: its keys are gone afterwards. */
async function openTourClient({ account, signal }: TourOptions): Promise<OwnerClient> {
  const { api } = account
  const { id: accountId } = (await api.accounts.session({ signal })).account
  const store = { load: async () => undefined, save: async () => undefined }
  const now = () => isoTime(systemClock.now())
  return openClient({ api, accountId, name: 'the tour', store, random: systemRandom, now })
}

async function applyAndCheck(options: TourOptions, machine: OwnedMachine, judge: Judge): Promise<void> {
  const version = await versionOf(options)
  const proposal = {
    context: { id: version.contextId, name: version.contextName, version: version.version, digest: version.digest },
    text: version.body,
    isStrict: false,
  }
  options.write(`\nPlan: what ${CONTEXT_NAME} would change on this machine`)
  const plan = await machine.plan(proposal)
  if (plan.type === 'refused') throw new WorldError('tour-failed', `The machine refused: ${plan.message}`)
  for (const change of plan.changes) options.write(`    ${change.summary}`)
  judge('the plan has changes', plan.changes.length > 0)

  options.write('\nApply: watch the steps')
  const finished = await machine.apply(plan.ticket, (step) => {
    if (step.phase !== 'started') options.write(`    ${step.index}/${step.total} ${step.phase} ${step.address}`)
  })
  judge(`the machine applied it in ${finished.summary.durationMs} ms`, finished.summary.outcome === 'applied')

  options.write('\nCheck: what the machine has become')
  const isRoot = process.getuid?.() === 0
  for (const { claim, holds } of await checkAliceTree(options.machine.root, isRoot)) judge(claim, holds)
  judge('the machine is listed with the context and version', await isListed(options))

  options.write('\nRepeat: the same context again')
  const again = await machine.plan(proposal)
  judge('changes nothing', again.type === 'planned' && again.changes.length === 0)
}

/** Whether the coordinator lists the machine with the context; its report follows the end of the apply. */
async function isListed({ account, signal }: TourOptions): Promise<boolean> {
  const look = async () => {
    const [machine] = (await account.api.machines.list({ signal })).items
    const { context } = machine?.status ?? {}
    if (context?.name !== CONTEXT_NAME || context.version !== 1) throw new Error('not listed yet')
    return true
  }
  const pace = { attempts: 8, baseMs: 100, maxMs: 2000 }
  return retry(look, { ...pace, clock: systemClock, random: systemRandom, signal }).catch(() => false)
}

async function versionOf({ account, signal }: TourOptions): Promise<ContextVersion> {
  const [context] = (await account.api.contexts.list({ name: CONTEXT_NAME, signal })).items
  if (context === undefined) throw new WorldError('tour-failed', `The sample context ${CONTEXT_NAME} is not there`)
  return account.api.contexts.version(context.id, context.latest.version, { signal })
}

function claim({ account, signal }: TourOptions, pin: string): Promise<ClaimedMachine> {
  return claimMachine({ api: account.api, pin: parsePin(pin), random: systemRandom, clock: systemClock, signal })
}

/** Shows that the right machine with a wrong secret half is refused, and that the PIN still works afterwards. */
async function refuseWrongPin(options: TourOptions, pin: string, judge: Judge): Promise<void> {
  const last = pin.endsWith('B') ? 'C' : 'B'
  const guess = await claim(options, pin.slice(0, -1) + last)
  const error: unknown = await guess.connect().catch((cause: unknown) => cause)
  judge('one wrong letter is refused', error instanceof Error && 'code' in error && error.code === 'pin-wrong')
  await guess.close()
}
