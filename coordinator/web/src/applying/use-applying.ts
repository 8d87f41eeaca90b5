import { digestText } from '@muster/contexts/context/digest.ts'
import { readParameters } from '@muster/contexts/parameters/declarations.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import type { ParameterState } from '@muster/protocol/wire/parameters.ts'
import { useEffect, useMemo, useReducer, useRef } from 'react'
import { type Owner, speakWith } from '../orders/owner-query.ts'
import { type ApplyState, type ContextChoice, nextApplyState } from './apply-state.ts'

/** What the page can do. Each call returns at once; the state tells what came of it. */
export interface ApplyActions {
  propose(choice: ContextChoice): void
  /** Back to the parameters, with the values that the machine has. */
  change(choice: ContextChoice, states: readonly ParameterState[]): void
  approve(): void
  /** Back to the choice of a context. */
  restart(): void
}

/** Brings a machine to a context, step by step. Leaving the page stops nothing that the machine has begun. */
export function useApplying(owner: Owner, machine: Machine): readonly [ApplyState, ApplyActions] {
  const [state, dispatch] = useReducer(nextApplyState, { step: 'context' })
  const ticket = useRef('')
  const life = useRef<AbortController>(null)
  useEffect(() => () => life.current?.abort(new DOMException('The page was closed', 'AbortError')), [])

  const actions = useMemo<ApplyActions>(() => {
    /** Runs one step; its error is told unless the page has gone on meanwhile. */
    const run = (step: (owned: OwnedMachine) => Promise<void>) => {
      const current = new AbortController()
      life.current?.abort(new DOMException('Superseded by another step', 'AbortError'))
      life.current = current
      const speak = async () => step(speakWith(owner, machine, current.signal))
      speak().catch((error: unknown) => {
        if (!current.signal.aborted) dispatch({ type: 'failed', error })
      })
    }
    return {
      change: (choice, states) => dispatch({ type: 'asked', choice, states }),
      propose(choice) {
        const { id, name, version, text, parameters } = choice
        // A machine that has the context knows the values, and asks for new ones itself.
        if (parameters === undefined && machine.status.context?.id !== id && hasParameters(text)) {
          return dispatch({ type: 'asked', choice, states: [] })
        }
        dispatch({ type: 'proposed', choice })
        run(async (owned) => {
          const context = { id, name, version, digest: digestText(text) }
          const answer = await owned.plan({ context, text, isStrict: false, ...(parameters && { parameters }) })
          if (answer.type === 'planned') ticket.current = answer.ticket
          dispatch({ type: 'answered', answer })
        })
      },
      approve() {
        dispatch({ type: 'approved' })
        run(async (owned) => {
          const result = await owned.apply(ticket.current, (step) => dispatch({ type: 'progressed', step }))
          dispatch({ type: 'finished', result })
        })
      },
      restart() {
        life.current?.abort(new DOMException('Another context was chosen', 'AbortError'))
        dispatch({ type: 'restarted' })
      },
    }
  }, [owner, machine])

  return [state, actions]
}

function hasParameters(text: string): boolean {
  return readParameters(decodeContext(text)).parameters.length > 0
}
