import type { Keyring, PartyKeys } from '@muster/protocol/wire/keyring.ts'
import { PIN_LIFE_MS } from '@muster/protocol/wire/pairings.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { ConsoleBody } from '../console/view.ts'
import { AgentError } from '../machine/agent-error.ts'
import { createMachinePairing, type MachinePairing, type PairingDeps } from '../pairing/machine-pairing.ts'
import type { PairedMachine } from '../pairing/pairing-state.ts'

/** What a PIN for another client stands on. */
export interface ClientPinDeps extends Omit<PairingDeps, 'machineToken' | 'remember' | 'forget'> {
  /** Undefined: the machine has no owner, and shows a PIN of its own. */
  readonly machine: () => PairedMachine | undefined
  /** Whether a context was ever applied to this machine. */
  readonly hadContext: () => Promise<boolean>
  /** Makes the clients known. @throws {AgentError} other-account, state-unusable, state-damaged */
  readonly introduce: (keyring: Keyring) => Promise<PartyKeys>
  readonly onChange: () => void
}

/** A PIN by which the owner makes another browser or command line known to a machine that stays hers. */
export interface ClientPin {
  readonly service: Service
  /** Shows one, as root has asked; a new one in place of one that is there. */
  show(): void
  /**
   * Shows one that a page has asked for. Three wrong tries end it for good, and it is worth nothing as soon as a context was
   * applied.
   */
  showRequested(): void
  /** Whether one is shown, or about to be. */
  isActive(): boolean
  /** The owner changes. */
  hide(): void
  /** What the console shows meanwhile; undefined: there is none. */
  body(): Extract<ConsoleBody, { readonly kind: 'pin' }> | undefined
}

type Asker = 'root' | 'page'

interface ShownPin {
  readonly pairing: MachinePairing
  readonly asker: Asker
  /** Login name. */
  readonly owner: string
  hide(): void
}

/** It is a pairing like the first, but for what comes of it: nobody becomes the owner, and the machine keeps all it has. */
export function createClientPin(deps: ClientPinDeps): ClientPin {
  const bell = createBell()
  /** Who has asked for the next one. */
  let wanted: Asker | undefined
  let shown: ShownPin | undefined

  async function showTo({ machineToken, owner }: PairedMachine, asker: Asker, signal: AbortSignal): Promise<void> {
    const facts = await deps.readMachineFacts(signal)
    // Another PIN was asked for meanwhile: that one is shown.
    if (wanted !== undefined) return
    const limit = timeoutSignal(deps.clock, PIN_LIFE_MS, signal)
    const done = new AbortController()
    const either = AbortSignal.any([limit.signal, done.signal])
    const hide = () => done.abort(new DOMException('the PIN is not needed any more', 'AbortError'))
    const own: PairingDeps = {
      ...deps,
      api: deps.api.withToken(machineToken),
      machineToken,
      forget: async () => undefined,
      async remember(_, keyring) {
        try {
          if (asker === 'page' && (await deps.hadContext())) throw hadContext()
          const keys = await deps.introduce(keyring)
          deps.log.info({ clients: keyring.clients.length }, 'the owner has made another client known by a PIN')
          return keys
        } finally {
          // What was said goes out before the end.
          hide()
        }
      },
    }
    const pairing = createMachinePairing(own, {
      ...{ machine: undefined, context: undefined, lastApply: undefined },
      ...{ facts, notices: [] },
    })
    shown = { pairing, asker, owner: owner.login, hide }
    const watched = watch(shown, either)
    try {
      await pairing.service.run({ signal: either, ready: () => undefined })
    } finally {
      shown = undefined
      hide()
      limit.cancel()
      await watched
      deps.onChange()
    }
  }

  async function watch({ pairing: { source }, asker, hide }: ShownPin, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      deps.onChange()
      // Its PIN was guessed at: whoever needs another one asks again, as often as the machine allows.
      if (asker === 'page' && source.view().body.kind === 'pausing') hide()
      await source.changed(signal).catch(() => undefined)
    }
  }

  return {
    service: {
      name: 'PIN for another client',
      async run({ signal, ready }) {
        ready()
        while (!signal.aborted) {
          const asker = wanted
          const machine = deps.machine()
          wanted = undefined
          if (asker === undefined || machine === undefined) await bell.rung(signal).catch(() => undefined)
          else await showTo(machine, asker, signal)
        }
      },
    },
    show() {
      if (shown?.asker === 'root') return shown.pairing.renew()
      wanted = 'root'
      shown?.hide()
      bell.ring()
    },
    showRequested() {
      if (shown !== undefined || wanted !== undefined) return
      wanted = 'page'
      bell.ring()
    },
    isActive: () => shown !== undefined || wanted !== undefined,
    hide: () => shown?.hide(),
    body() {
      const body = shown?.pairing.source.view().body
      return shown !== undefined && body?.kind === 'pin' ? { ...body, owner: shown.owner } : undefined
    },
  }
}

function hadContext(): AgentError {
  return new AgentError('had-context', 'A context was applied after a page had asked for this PIN', {
    hint: 'Run muster-agent pair --add as root, and type the PIN that it shows.',
  })
}
