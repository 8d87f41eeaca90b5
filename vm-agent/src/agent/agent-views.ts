import type { MachineFacts } from '@muster/protocol/wire/pairings.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { ViewSource } from '../console/console-service.ts'
import type { MachineView } from '../console/view.ts'
import type { MachineViewSource } from '../pairing/machine-pairing.ts'
import type { UserData } from '../user-data/user-data-service.ts'
import type { AgentCluster } from './agent-cluster.ts'

/** Facts about a machine without a coordinator. */
export interface MemberParts {
  readonly facts: MachineFacts
  readonly notices: readonly string[]
  readonly isMember: boolean
}

/** The console of a machine without a coordinator: it cannot be paired, and is a member of its cluster or alone. */
export function memberView(deps: { readonly clock: Clock }, { facts, notices, isMember }: MemberParts): MachineView {
  return {
    body: { kind: isMember ? 'member' : 'alone' },
    facts,
    coordinatorUrl: undefined,
    now: deps.clock.now(),
    clockSkewMs: undefined,
    notices,
  }
}

/** Further sources of the console. */
export interface ViewParts {
  readonly cluster: AgentCluster
  readonly userData: UserData | undefined
}

/** Adds the state of cluster and user-data to what `base` shows on the console. */
export function consoleSource(base: MachineViewSource, { cluster, userData }: ViewParts): ViewSource {
  return {
    view: () => ({
      ...base.view(),
      cluster: cluster.membership.view(),
      waitingFor: cluster.replanning.standing()?.waitingFor ?? [],
      assignment: cluster.assignments.words(),
      userData: userData?.view(),
    }),
    async changed(signal) {
      const bell = createBell()
      const turn = new AbortController()
      const either = AbortSignal.any([signal, turn.signal])
      const ring = () => bell.ring()
      const stops = [cluster.membership.onChange(ring), cluster.assignments.onChange(ring), userData?.onChange(ring)]
      const waits = [base.changed(either), bell.rung(either)]
      try {
        await Promise.race(waits)
      } finally {
        for (const stop of stops) stop?.()
        turn.abort()
        await Promise.allSettled(waits)
      }
    },
  }
}
