import { waitsForOwner } from '@muster/protocol/format/apply-result.ts'
import { formatPin } from '@muster/protocol/pairing/pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type {
  ApplySummary,
  ContextReference,
  MachineStatus,
  ReportedContext,
} from '@muster/protocol/wire/machines/machines.ts'
import type { MachineFacts } from '@muster/protocol/wire/machines/pairings.ts'
import type { ConsoleBody, OutageView } from '../console/view.ts'
import type { Outage, PairingState, PhaseState } from './pairing-state.ts'

/** Facts about the machine besides the state of the pairing. */
export interface MachineActivity {
  readonly context: ContextReference | undefined
  readonly lastApply: ApplySummary | undefined
  /** Set while a paired machine's reports to the coordinator fail. */
  readonly reportOutage: Outage | undefined
}

/** Builds the main part of the console view. @param at - monotonic ms */
export function consoleBodyOf(state: PairingState, activity: MachineActivity, at: number): ConsoleBody {
  switch (state.phase) {
    case 'unpaired':
      return { kind: 'starting' }
    case 'member':
      return { kind: 'member' }
    case 'requesting':
      return state.outage === undefined ? { kind: 'starting' } : { kind: 'offline', ...outageView(state.outage, at) }
    case 'offline':
      return { kind: 'offline', ...outageView(state.outage, at) }
    case 'pausing':
      return { kind: 'pausing', resumeInMs: Math.max(0, state.until - at) }
    case 'showing':
    case 'handshaking':
      return pinBody(state, at)
    case 'completing':
      return { kind: 'completing', login: state.claimant.login, outage: optionalOutage(state.outage, at) }
    case 'paired':
      return {
        kind: 'paired',
        owner: state.machine.owner.login,
        context: activity.context,
        lastApply: activity.lastApply,
        isFollowing: false,
        activity: { step: 'idle' },
        outage: optionalOutage(activity.reportOutage, at),
      }
    case 'forgotten':
      return { kind: 'forgotten', owner: state.machine.owner.login }
  }
}

function pinBody(state: PhaseState<'showing' | 'handshaking'>, at: number): ConsoleBody {
  const { pin, verificationUrl, expiresAt, wrongTries } = state.live
  return {
    kind: 'pin',
    pin: new Secret(formatPin(pin)),
    verificationUrl,
    expiresInMs: Math.max(0, expiresAt - at),
    claimant: state.phase === 'handshaking' ? state.claimant.login : undefined,
    wrongTries,
    outage: optionalOutage(state.outage, at),
  }
}

function outageView(outage: Outage, at: number): OutageView {
  const retryInMs = Number.isFinite(outage.retryAt) ? Math.max(0, outage.retryAt - at) : undefined
  return { problem: outage.problem, retryInMs }
}

function optionalOutage(outage: Outage | undefined, at: number): OutageView | undefined {
  return outage === undefined ? undefined : outageView(outage, at)
}

/** Builds the status of a paired machine that is not executing an order. */
export function statusOf({ context, lastApply }: MachineActivity, facts: MachineFacts): MachineStatus {
  return {
    state: restingState(lastApply, context),
    hostname: facts.hostname,
    addresses: facts.addresses,
    agentVersion: facts.agentVersion,
    ...(context === undefined ? {} : { context: withoutDigest(context) }),
    ...(lastApply === undefined ? {} : { lastApply }),
  }
}

function withoutDigest({ digest: _, ...reported }: ContextReference): ReportedContext {
  return reported
}

function restingState(
  lastApply: ApplySummary | undefined,
  context: ContextReference | undefined,
): MachineStatus['state'] {
  if (lastApply === undefined || lastApply.outcome === 'waiting') return 'paired'
  if (lastApply.outcome === 'undone' || waitsForOwner(lastApply)) return context === undefined ? 'paired' : 'configured'
  if (lastApply.outcome === 'partial') return 'partial'
  return lastApply.outcome === 'applied' || lastApply.outcome === 'unchanged' ? 'configured' : 'failed'
}
