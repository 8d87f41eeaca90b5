import { isDeepStrictEqual } from 'node:util'
import type { MachineClient } from '@muster/protocol/api/machine-client.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { Keyring, PartyKeys } from '@muster/protocol/wire/keyring.ts'
import type { ApplySummary, ContextReference, MachineStatus, ReportedContext } from '@muster/protocol/wire/machines.ts'
import type { MachineFacts } from '@muster/protocol/wire/pairings.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { createTaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service, ServiceScope } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { MachineView } from '../console/view.ts'
import type { NetworkFacts } from '../machine/network-facts.ts'
import { consoleBodyOf, type MachineActivity, statusOf } from './machine-view.ts'
import { createNetworkWatch } from './network-watch.ts'
import { nextPairing } from './next-pairing.ts'
import { createEffects, type EffectsDeps } from './pairing-effects.ts'
import type { CallFailure, PairingEvent } from './pairing-events.ts'
import {
  type Outage,
  outageOf,
  type PairedMachine,
  type PairingState,
  pairedState,
  unpairedState,
  wakeAt,
} from './pairing-state.ts'
import { nextOutage } from './pairing-step.ts'

/** An event without its time, which is when it is dispatched. */
export type Happening = PairingEvent extends infer E ? (E extends unknown ? Omit<E, 'at'> : never) : never

/** Dependencies of `createMachinePairing`. */
export interface PairingDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Without a token. */
  readonly api: MachineClient
  /** Of a machine that has its owner already: the coordinator gives it no other one. */
  readonly machineToken?: Secret
  /** Of this agent, base64url. */
  readonly agentPublicKey: string
  readonly readMachineFacts: (signal: AbortSignal) => Promise<MachineFacts>
  readonly readNetwork: (signal: AbortSignal) => Promise<NetworkFacts>
  /**
   * Writes durably whom the machine belongs to, and whom it obeys.
   *
   * @returns the keys of the machine
   * @throws {AgentError} state-unusable, state-damaged, other-account
   */
  readonly remember: (machine: PairedMachine, keyring: Keyring) => Promise<PartyKeys>
  /** Removes it durably. @throws {AgentError} state-unusable */
  readonly forget: () => Promise<void>
}

/** Initial state of a run. */
export interface PairingOptions {
  /** Of an earlier run; undefined: not paired. */
  readonly machine: PairedMachine | undefined
  readonly context: ContextReference | undefined
  readonly lastApply: ApplySummary | undefined
  /** It is to join a cluster. @default false */
  readonly isMember?: boolean
  /** For the console, before the first PIN is asked for. */
  readonly facts: MachineFacts
  readonly notices: readonly string[]
}

/** A source of what the console shows of the machine, without what its cluster adds. */
export interface MachineViewSource {
  view(): MachineView
  /** Resolves at the next change; rejects when the signal aborts. */
  changed(signal: AbortSignal): Promise<void>
}

/** The pairing of this machine while the agent runs. */
export interface MachinePairing {
  readonly service: Service
  readonly source: MachineViewSource
  /** Undefined while it has no owner. */
  machine(): PairedMachine | undefined
  /** Token and status for reports to the coordinator; undefined while it is not paired. */
  status(): { readonly token: Secret; readonly status: MachineStatus } | undefined
  /** It shows no PIN while the machine belongs to a cluster; repeating it changes nothing. */
  belongs(isMember: boolean): void
  /** Another owner has taken the machine over. */
  belongsTo(owner: PairedMachine['owner']): void
  /** Root on this machine asks for a new PIN. */
  renew(): void
  /** The coordinator does not know the machine any more. */
  forgotten(): void
  /** Tells the listeners of `source` that it is worth looking again. */
  redraw(): void
  /** The context was applied again without the owner: it follows the cluster. */
  refreshed(summary: ApplySummary, context: ContextReference): void
  /** An order has ended, and the machine has this context now. */
  stands(summary: ApplySummary, context: ContextReference | undefined): void
  /** For the console. */
  notice(text: string): void
  /** Takes the failure of the last report; undefined: it succeeded. */
  reported(failure: CallFailure | undefined): void
  /** The coordinator has said what there is to know about a context of this machine. */
  noted(notice: EntryNotice | undefined, context: ReportedContext | undefined): void
}

/** Runs `nextPairing` against the world. */
export function createMachinePairing(deps: PairingDeps, options: PairingOptions): MachinePairing {
  const { clock, log } = deps
  const bell = createBell()
  const network = createNetworkWatch(deps)
  const inbox: (Happening | (() => void))[] = []
  let { facts, notices, isMember = false } = options
  const unowned = isMember ? { ...unpairedState, phase: 'member' as const } : unpairedState
  let state: PairingState = options.machine === undefined ? unowned : pairedState(options.machine)
  let clockSkewMs: number | undefined
  let activity = firstActivity(options)

  const dispatch = (item: Happening | (() => void)) => {
    inbox.push(item)
    bell.ring()
  }

  async function handle(event: Happening, execute: ReturnType<typeof createEffects>['execute']): Promise<void> {
    const before = state.phase
    const step = nextPairing(state, { ...event, at: clock.monotonic() } as PairingEvent)
    state = step.state
    if (state.phase !== before) log.info({ from: before, to: state.phase, by: event.type }, 'pairing phase changed')
    for (const effect of step.effects) await execute(effect, state)
    bell.ring()
  }

  const shows: EffectsDeps['shows'] = {
    facts(news, skewMs) {
      facts = news
      clockSkewMs = skewMs ?? clockSkewMs
    },
    notice(text) {
      notices = [...notices.filter((other) => other !== text), text].slice(-3)
    },
  }

  async function loop(stop: AbortSignal, execute: ReturnType<typeof createEffects>['execute']): Promise<void> {
    while (!stop.aborted || inbox.length > 0) {
      const item = inbox.shift()
      if (typeof item === 'function') item()
      else if (item !== undefined) await handle(item, execute)
      else await idle(stop)
    }
  }

  /** Until something happens, the state wants to be woken, or the agent shall stop. */
  async function idle(stop: AbortSignal): Promise<void> {
    const turn = new AbortController()
    const signal = AbortSignal.any([turn.signal, stop])
    const wake = wakeAt(state)
    const waits: Promise<void>[] = [bell.rung(signal)]
    // Node reports no change of the network, so it is polled while the coordinator is away. A request that is
    // under way has to fail first.
    if (state.phase !== 'requesting' && outageOf(state) !== undefined)
      waits.push(network.changed(signal).then(() => dispatch({ type: 'network-changed' })))
    if (wake !== undefined && Number.isFinite(wake)) {
      const ms = Math.max(0, wake - clock.monotonic())
      waits.push(clock.sleep(ms, signal).then(() => dispatch({ type: 'tick' })))
    }
    await Promise.race(waits).catch((error: unknown) => {
      if (!signal.aborted) throw error
    })
    turn.abort(new DOMException('something happened', 'AbortError'))
    await Promise.allSettled(waits)
  }

  async function run({ signal, ready }: ServiceScope): Promise<void> {
    const life = new AbortController()
    const tasks = createTaskGroup(life.signal)
    const effects = createEffects({ ...deps, tasks, dispatch, shows })
    await network.note(life.signal)
    dispatch({ type: 'start' })
    ready()
    try {
      await Promise.race([loop(signal, effects.execute), tasks.failure])
      await effects.lastWords(state)
    } finally {
      life.abort(new DOMException('the agent stops', 'AbortError'))
      await tasks.settled()
    }
  }

  return {
    service: { name: 'pairing', run },
    source: {
      view: () => ({
        body: consoleBodyOf(state, activity, clock.monotonic()),
        facts,
        coordinatorUrl: deps.api.baseUrl,
        now: clock.now(),
        clockSkewMs,
        notices,
      }),
      changed: (signal) => bell.rung(signal),
    },
    machine: () => (state.phase === 'paired' ? state.machine : undefined),
    status() {
      if (state.phase !== 'paired') return undefined
      return { token: state.machine.machineToken, status: statusOf(activity, facts) }
    },
    belongs(isNow) {
      if (isNow !== isMember) dispatch({ type: 'membership', isMember: isNow })
      isMember = isNow
    },
    belongsTo: (owner) => dispatch({ type: 'taken-over', owner }),
    renew: () => dispatch({ type: 'renew' }),
    forgotten: () => dispatch({ type: 'forgotten' }),
    redraw: () => bell.ring(),
    refreshed(lastApply, applied) {
      const isNew = lastApply.outcome === 'applied' || lastApply.outcome === 'unchanged'
      activity = { ...activity, lastApply, context: isNew ? applied : activity.context }
      bell.ring()
    },
    stands(lastApply, context) {
      activity = { ...activity, lastApply, context }
      bell.ring()
    },
    notice(text) {
      shows.notice(text)
      bell.ring()
    },
    reported(failure) {
      const before = activity.reportOutage
      const outage = failure?.kind === 'trouble' ? outageAfter(before, failure, clock.monotonic()) : undefined
      activity = { ...activity, reportOutage: outage }
      if (before?.trouble.cause !== outage?.trouble.cause) bell.ring()
    },
    noted(notice, context) {
      const noted = notice === undefined || context === undefined ? undefined : { notice, context }
      if (isDeepStrictEqual(noted, activity.noted)) return
      activity = { ...activity, noted }
      bell.ring()
    },
  }
}

function firstActivity({ context, lastApply }: PairingOptions): MachineActivity {
  return { context, lastApply, reportOutage: undefined, noted: undefined }
}

function outageAfter(
  before: Outage | undefined,
  failure: Extract<CallFailure, { kind: 'trouble' }>,
  at: number,
): Outage {
  return nextOutage(before?.failures ?? 0, failure, at)
}
