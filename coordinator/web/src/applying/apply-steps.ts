import type { ProgressStep } from '@muster/protocol/orders/owned-machine.ts'
import type { WireChange } from '@muster/protocol/wire/order-messages.ts'

/** One change while it is applied. */
export interface ApplyStep {
  readonly index: number
  /** What the change is, from the plan; the bare address when the plan has no such change and something went wrong. */
  readonly text: string
  readonly phase: ProgressStep['phase']
  readonly message: string | undefined
}

/** How far the machine is: last word on each change, in order. */
export interface ApplyView {
  readonly steps: readonly ApplyStep[]
  readonly finished: number
  readonly total: number
}

/**
 * Folds what the machine told into one line for each change of its plan. It looks at things that are as wanted, too: they count,
 * and have no line unless something goes wrong there.
 */
export function viewProgress(changes: readonly WireChange[], progress: readonly ProgressStep[]): ApplyView {
  const summaries = new Map(changes.map((change) => [change.address, change.summary]))
  const steps = new Map<number, ApplyStep>()
  const planned = new Set<number>()
  let total = changes.length
  for (const { index, address, phase, message, total: announced } of progress) {
    if (summaries.has(address)) planned.add(index)
    steps.set(index, { index, text: summaries.get(address) ?? address, phase, message })
    total = announced
  }
  const list = [...steps.values()].sort((a, b) => a.index - b.index)
  const shown = list.filter(({ index, phase }) => planned.has(index) || phase === 'not-done' || phase === 'failed')
  return { steps: shown, finished: list.filter((step) => step.phase !== 'started').length, total }
}
