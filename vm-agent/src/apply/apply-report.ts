import type { PlaceholderSource } from '@muster/contexts/plan/placeholders.ts'
import type { Change } from '@muster/contexts/resources/change.ts'
import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import type { ParameterState } from '@muster/protocol/wire/contexts/parameters.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { UsageEntry } from '@muster/protocol/wire/machines/usage.ts'
import type { Decision, Prompt } from '@muster/protocol/wire/orders/order-messages.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { ApplyErrorCode } from './apply-error.ts'
import type { JournalStep } from './journal/journal.ts'
import type { WarningCode } from './warning-codes.ts'

/** Dependencies of an apply. */
export interface ApplyDeps {
  /** Absolute path of the machine's root: `/`, or another directory tree. */
  readonly root: string
  /** Directory of the journal, lock and history. An absolute host path, not relative to `root`. */
  readonly stateDirectory: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly readFacts: (options: { readonly root: string; readonly signal?: AbortSignal }) => Promise<InstanceFacts>
  /** Reads placeholder values from the machine's cluster. @default no cluster */
  readonly readPlaceholders?: () => Promise<PlaceholderSource>
  /** Search path for the tools of the distribution. @default the usual system directories */
  readonly path?: string
  /** The agent's `http_proxy`, `https_proxy` and `no_proxy`, for downloads. @default those in /etc/environment */
  readonly proxy?: Readonly<Record<string, string>> | undefined
  /** Called before and after each journal step. Crash tests kill the process here. */
  readonly onJournalStep?: (step: JournalStep) => void
}

/** Progress of one step of an apply; `index` starts at 1. Never contains a secret. */
export interface ApplyProgress {
  readonly index: number
  readonly total: number
  /** Number of steps so far that changed something. */
  readonly changes?: number
  /** `addressOf` of the resource; keys are shortened. */
  readonly address: string
  readonly phase: 'started' | 'done' | 'skipped' | 'not-done' | 'failed'
  readonly message?: string
  /** What a long step is doing now. The step then reports `started` again. */
  readonly detail?: string
}

/** The context to apply, and how. */
export interface ApplyRequest {
  /** Plain text of the context, already decompressed. */
  readonly text: string
  /** Diagnostics from decoding the raw bytes, reported along with all others. @default none */
  readonly found?: readonly Diagnostic[]
  readonly context: ContextReference
  /** Parameter values by name. Values saved from an earlier version of the context may be omitted. */
  readonly parameters?: Readonly<Record<string, string>> | undefined
  /** Warnings are errors, and anything that cannot be done fails the apply. */
  readonly isStrict: boolean
  /** How long to wait for another apply to finish. @default 0 */
  readonly waitSeconds?: number
  /** A full repair: revert drift, repeat once-only commands, and offer to run each script again. @default false */
  readonly isForced?: boolean
  /** Whether this is the switch to the previous context; see `readUndoRequest`. @default false */
  readonly isUndo?: boolean
  /** Whether the machine was launched with this context, so that its scripts and disks need no consent. @default false */
  readonly isUserData?: boolean
  /** Whether nobody has seen the plan. If it needs an answer, the apply then only withdraws access. @default false */
  readonly isAutomatic?: boolean
  /** Only withdraw the keys, passwords and sudo rules that the context drops, and keep the current one. @default false */
  readonly onlyWithdraws?: boolean
  /** With `onlyWithdraws`: the values in `parameters` that only stand in for missing ones. @default none */
  readonly examples?: readonly string[] | undefined
  /** The owner's answers to the prompts in the plan. Without a yes, nothing reruns and nothing is erased. */
  readonly decisions?: readonly Decision[] | undefined
  /**
   * Set by callers that do not repeat their request after a crash, to the number of times that it has been resumed. If
   * the context installs packages, the agent then resumes it at its next start.
   */
  readonly resumptions?: number
  readonly onProgress?: (progress: ApplyProgress) => void
  /** Called once if another process holds the lock and this one starts waiting. */
  readonly onWait?: (holder: string) => void
  readonly signal?: AbortSignal
}

/** A part of the context that this apply could not carry out. */
export interface NotDone {
  readonly address: string
  readonly reason: string
  /** Whether running as root would help. */
  readonly needsRoot: boolean
  /** What to do about it, as full sentences. */
  readonly hint?: string
  /** Whether the step is deliberately not run here, as under `--root`. It is listed, but is not a failure. */
  readonly isSkipped?: boolean
  /** The kind of failure, if it has one. */
  readonly code?: WarningCode
}

/** A problem that did not stop the apply. */
export interface ApplyWarning {
  readonly address: string
  readonly code: WarningCode
  readonly message: string
  /** What to do about it, as full sentences. */
  readonly hint?: string
}

/** The result of one script or command. */
export interface ProgramRun {
  readonly address: string
  /** Undefined if the program was killed by a signal or timed out. */
  readonly exitCode: number | undefined
  readonly isTimedOut: boolean
  readonly durationMs: number
  readonly outputLines: number
  /** File with the captured output, mode 0600. */
  readonly outputPath: string | undefined
}

/** The result of recovering from an interrupted apply. */
export interface Recovery {
  /** `unknown` if the journal does not record it. */
  readonly contextDigest: string
  readonly contextName: string
  /** Epoch milliseconds; 0 if the journal does not record it. */
  readonly startedAt: number
  /** Number of files and system settings changed before the interruption. The last change may have been partial. */
  readonly changesMade: number
  /** Whether all of its changes were rolled back. */
  readonly isComplete: boolean
  readonly problems: readonly string[]
}

/** The problems of an apply or dry run. Each is in exactly one list. */
export interface ApplyProblems {
  /** What failed or could not be attempted. If there is any, a context is at best partly applied. */
  readonly notDone: readonly NotDone[]
  /** What is deliberately not run here. */
  readonly skipped: readonly NotDone[]
  readonly warnings: readonly ApplyWarning[]
}

/** The result of an apply. */
export interface ApplyReport extends ApplyProblems {
  readonly context: ContextReference
  readonly summary: ApplySummary
  readonly diagnostics: readonly Diagnostic[]
  /** All steps of the plan in order, including those with action `none`, up to any failure. */
  readonly changes: readonly Change[]
  /** How to use the machine. Empty unless the context was kept. */
  readonly usage: readonly UsageEntry[]
  readonly runs: readonly ProgramRun[]
  readonly recovery: Recovery | undefined
  /**
   * Descriptions of the cluster values that are still missing. If there are any, only the [muster] section was applied.
   */
  readonly waitingFor: readonly string[]
  /** Set if the apply failed. */
  readonly error: { readonly code: ApplyErrorCode; readonly message: string; readonly hint?: string } | undefined
  /** The report as human-readable lines, with secrets masked. */
  readonly lines: readonly string[]
}

/** The result of a dry run. */
export interface ApplyPreview extends ApplyProblems {
  /** Undefined when the context has errors (or warnings, when strict). */
  readonly changes: readonly Change[] | undefined
  /** The sentences that the plan begins with. Set if `changes` is. */
  readonly overview?: readonly string[]
  readonly diagnostics: readonly Diagnostic[]
  /** What the owner has to decide, and the request does not answer. */
  readonly prompts: readonly Prompt[]
  /** As in `ApplyReport`. */
  readonly waitingFor: readonly string[]
  /** The context's parameters, in declaration order. */
  readonly parameters: readonly ParameterState[]
}
