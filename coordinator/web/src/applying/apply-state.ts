import type { FinishedApply, ProgressStep } from '@muster/protocol/orders/owned-machine.ts'
import type { Planned, Refused } from '@muster/protocol/wire/order-messages.ts'
import type { ParameterRecord, ParameterState } from '@muster/protocol/wire/parameters.ts'

/** Which version of which context is proposed, and its text, opened if it was sealed. */
export interface ContextChoice {
  readonly id: string
  readonly name: string
  readonly version: number
  readonly text: string
  /** Values that were filled in for its parameters; undefined before the person was asked. */
  readonly parameters?: ParameterRecord
  /** Values with which the form of its parameters begins. */
  readonly suggested?: ParameterRecord
}

/**
 * How far a machine is on its way to a context: `context` (choose) → `parameters` (fill in, if it has any) → `planning` →
 * `plan` (look) → `applying` → `finished`. A refused context leads back to `context`, a value that is missing or unfit to
 * `parameters`, and anything else that fails to `stopped`.
 */
export type ApplyState =
  | { readonly step: 'context'; readonly refusal?: Refused }
  | {
      readonly step: 'parameters'
      readonly choice: ContextChoice
      /** What the machine has; empty before it was asked. */
      readonly states: readonly ParameterState[]
      readonly refusal?: Refused
    }
  | { readonly step: 'planning'; readonly choice: ContextChoice; readonly states: readonly ParameterState[] }
  | { readonly step: 'plan'; readonly choice: ContextChoice; readonly plan: Planned }
  | {
      readonly step: 'applying'
      readonly choice: ContextChoice
      readonly plan: Planned
      readonly progress: readonly ProgressStep[]
    }
  | {
      readonly step: 'finished'
      readonly choice: ContextChoice
      readonly plan: Planned
      readonly progress: readonly ProgressStep[]
      readonly result: FinishedApply
    }
  | { readonly step: 'stopped'; readonly error: unknown }

/** What happens on the way. */
export type ApplyEvent =
  | { readonly type: 'proposed'; readonly choice: ContextChoice }
  /** Its parameters are to be filled in, or others than before. */
  | { readonly type: 'asked'; readonly choice: ContextChoice; readonly states: readonly ParameterState[] }
  | { readonly type: 'answered'; readonly answer: Planned | Refused }
  | { readonly type: 'approved' }
  | { readonly type: 'progressed'; readonly step: ProgressStep }
  | { readonly type: 'finished'; readonly result: FinishedApply }
  | { readonly type: 'failed'; readonly error: unknown }
  | { readonly type: 'restarted' }

/** The state after an event; an event that does not fit the state changes nothing. */
export function nextApplyState(state: ApplyState, event: ApplyEvent): ApplyState {
  switch (event.type) {
    case 'restarted':
      return { step: 'context' }
    case 'failed':
      return state.step === 'finished' ? state : { step: 'stopped', error: event.error }
    case 'proposed':
      if (state.step !== 'context' && state.step !== 'parameters') return state
      return { step: 'planning', choice: event.choice, states: state.step === 'parameters' ? state.states : [] }
    case 'asked':
      return state.step === 'context' || state.step === 'plan'
        ? { step: 'parameters', choice: event.choice, states: event.states }
        : state
    case 'answered':
      return state.step === 'planning' ? afterAnswer(state.choice, event.answer) : state
    case 'approved':
      return state.step === 'plan' ? { ...state, step: 'applying', progress: [] } : state
    case 'progressed':
      return state.step === 'applying' ? { ...state, progress: [...state.progress, event.step] } : state
    case 'finished':
      return state.step === 'applying' ? { ...state, step: 'finished', result: event.result } : state
  }
}

function afterAnswer(choice: ContextChoice, answer: Planned | Refused): ApplyState {
  if (answer.type === 'planned') return { step: 'plan', choice, plan: answer }
  const states = answer.parameters ?? []
  if (answer.code === 'parameters-missing') return { step: 'parameters', choice, states }
  if (answer.code === 'parameters-refused') return { step: 'parameters', choice, states, refusal: answer }
  return { step: 'context', refusal: answer }
}
