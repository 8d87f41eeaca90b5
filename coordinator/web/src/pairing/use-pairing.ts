import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import { useEffect, useMemo, useReducer, useRef } from 'react'
import { api } from '../api/api.ts'
import { browserClock } from '../api/browser-clock.ts'
import { browserRandom } from '../api/browser-random.ts'
import type { Owner } from '../orders/owner-query.ts'
import { nextPairState, type PairState } from './pair-state.ts'

/** What the page can do with a pairing. Each call returns at once; the state tells what came of it. */
export interface PairingActions {
  enterPin(pin: string): void
  /** It is my machine: proves the PIN, and makes this browser known to it. */
  confirm(owner: Owner): void
  /** Gives up what is under way and asks for a PIN again. */
  restart(): void
}

/** One pairing, run by this page; leaving the page gives an unfinished claim up. */
export function usePairing(): readonly [PairState, PairingActions] {
  const [state, dispatch] = useReducer(nextPairState, { step: 'pin' })
  const session = useRef<PairingSession>(null)

  useEffect(() => () => session.current?.stop(), [])

  const actions = useMemo<PairingActions>(
    () => ({
      enterPin(pin) {
        dispatch({ type: 'pin-entered' })
        session.current?.stop()
        const current = createSession((error) => dispatch({ type: 'failed', error }))
        session.current = current
        current.claim(pin).then(
          (machine) => dispatch({ type: 'claimed', claim: machine.claim }),
          (error: unknown) => current.fail(error),
        )
      },
      confirm(owner) {
        const current = session.current
        const claimed = current?.machine
        if (current === null || claimed === undefined) return
        dispatch({ type: 'confirmed' })
        const introduce = async () => {
          await claimed.connect()
          dispatch({ type: 'introduced', machineId: (await claimed.introduce(owner.client)).machineId })
        }
        introduce().catch((error: unknown) => current.fail(error))
      },
      restart() {
        session.current?.stop()
        session.current = null
        dispatch({ type: 'restarted' })
      },
    }),
    [],
  )

  return [state, actions]
}

interface PairingSession {
  machine: ClaimedMachine | undefined
  claim(pin: string): Promise<ClaimedMachine>
  fail(error: unknown): void
  stop(): void
}

function createSession(onFailure: (error: unknown) => void): PairingSession {
  const abort = new AbortController()
  const { signal } = abort
  const current: PairingSession = {
    machine: undefined,
    async claim(pin) {
      const machine = await claimMachine({
        api,
        pin: parsePin(pin),
        random: browserRandom,
        clock: browserClock,
        signal,
      })
      current.machine = machine
      if (signal.aborted) await machine.close()
      signal.throwIfAborted()
      return machine
    },
    fail(error) {
      if (signal.aborted) return
      current.stop()
      onFailure(error)
    },
    stop() {
      if (signal.aborted) return
      abort.abort(new DOMException('Pairing was canceled', 'AbortError'))
      void current.machine?.close()
    },
  }
  return current
}
