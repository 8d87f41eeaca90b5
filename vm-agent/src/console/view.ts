import type { Secret } from '@muster/protocol/secret.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines.ts'
import type { MachineFacts } from '@muster/protocol/wire/pairings.ts'
import type { AssignmentWords } from '../assignment/assignment-words.ts'
import type { MeshView } from '../cluster/mesh-view.ts'
import type { Trouble } from '../pairing/trouble.ts'
import type { UserDataView } from '../user-data/user-data-view.ts'

/** An outage as a person sees it; `retryInMs` undefined while it is being tried. */
export interface OutageView {
  readonly trouble: Trouble
  readonly retryInMs: number | undefined
}

/** The state that the console shows; durations in milliseconds from now. */
export type ConsoleBody =
  | { readonly kind: 'starting' }
  | ({ readonly kind: 'offline' } & OutageView)
  | { readonly kind: 'pausing'; readonly resumeInMs: number }
  | {
      readonly kind: 'pin'
      /** `XXXX-XXXX`. */
      readonly pin: Secret
      /** Of a machine that has an owner already, who alone can use the PIN: it makes another client known. */
      readonly owner?: string
      /** Where to type it, without scheme when that is https. */
      readonly verificationUrl: string
      readonly expiresInMs: number
      /** The account that is using it now. */
      readonly claimant: string | undefined
      readonly wrongTries: number
      readonly outage: OutageView | undefined
    }
  | { readonly kind: 'completing'; readonly login: string; readonly outage: OutageView | undefined }
  | {
      readonly kind: 'paired'
      readonly owner: string
      readonly context: ContextReference | undefined
      /** About that context. */
      readonly notice: EntryNotice | undefined
      readonly lastApply: ApplySummary | undefined
      /** It takes new versions of its context by itself. */
      readonly isFollowing: boolean
      readonly activity: ActivityView
      /** Of the reports to the coordinator. */
      readonly outage: OutageView | undefined
    }
  | { readonly kind: 'forgotten'; readonly owner: string }
  /** Of a cluster, or to be so, and without a coordinator that could pair it. */
  | { readonly kind: 'member' }
  /** With nothing but its user-data. */
  | { readonly kind: 'alone' }
  | { readonly kind: 'stopped'; readonly reason: string }

/** Activity of a paired machine. */
export type ActivityView =
  | { readonly step: 'idle' }
  | { readonly step: 'undoing'; readonly context: string }
  | { readonly step: 'applying'; readonly context: string; readonly done: number; readonly total: number }

/** Facts about the machine that a console shows. */
export interface MachineView {
  readonly body: ConsoleBody
  readonly facts: MachineFacts
  /** Undefined: none is configured. */
  readonly coordinatorUrl: string | undefined
  /** Epoch ms, for the times of a log that is read later. */
  readonly now: number
  /** How far the wall clock here is behind (above 0) or ahead of the coordinator's, when that is known. */
  readonly clockSkewMs: number | undefined
  /** Things that a person should know, newest last; a few. */
  readonly notices: readonly string[]
}

/** All that a console shows. */
export interface ConsoleView extends MachineView {
  /** Undefined: the machine is in no cluster, and not to join one. */
  readonly cluster: MeshView | undefined
  /** Values that the context waits for, in words. */
  readonly waitingFor: readonly string[]
  /** What its cloud agent wants the machine to be; undefined for a machine without one. */
  readonly assignment: AssignmentWords | undefined
  /** Undefined: there is nothing to tell of. */
  readonly userData: UserDataView | undefined
}

/** Where a console can be drawn. */
export interface ConsoleSize {
  readonly columns: number
  readonly rows: number
  /** Whether block characters and other letters than ASCII can be shown. */
  readonly isUnicode: boolean
}
