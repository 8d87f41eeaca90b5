import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { contextWords } from '../console/words.ts'
import type { AgentKey } from '../machine/agent-key.ts'
import { loadPairingRecord, type PairingRecord, savePairingRecord } from '../machine/pairing-record.ts'
import type { Report } from '../orders/exchange-service.ts'
import { createMachineOrders, type MachineOrders } from '../orders/machine-orders.ts'
import { newOwnerOf, ordersFor } from '../orders/orders-record.ts'
import type { MachinePairing, MachineViewSource } from '../pairing/machine-pairing.ts'
import type { PairedMachine } from '../pairing/pairing-state.ts'
import type { ClientPin } from './client-pin.ts'
import type { AgentDeps } from './run-agent.ts'

/** Of which machine the orders are. */
export interface OrdersPlace {
  readonly stateDir: string
  readonly key: AgentKey
  /** Undefined: it has no owner yet. */
  readonly machine: PairedMachine | undefined
  /** Told what an order has changed; asked after the start only. */
  readonly pairing: () => MachinePairing
  /** Hides a PIN for another client of the former owner. */
  readonly hidePin: () => void
}

/** The orders of the owner of this machine. @throws {AgentError} state-damaged, state-unusable */
export async function createOwnerOrders(deps: AgentDeps, place: OrdersPlace): Promise<MachineOrders> {
  const { stateDir, key, machine, pairing, hidePin } = place
  return createMachineOrders(
    {
      log: deps.log,
      work: deps.work,
      stateDir,
      drawTicket: () => encodeBase64url(deps.random.bytes(16)),
      // Loaded at the first need: what seals is slow to load, and a PIN needs none of it.
      async openEnvelopes() {
        const { openEnvelopes } = await import('../orders/envelopes.ts')
        return openEnvelopes(stateDir, key, deps.random)
      },
      onChange: () => pairing().redraw(),
      onEnded: ({ summary, context }) => pairing().stands(summary, context),
      onNotice: (text) => pairing().notice(text),
      async onNewOwner(owner) {
        hidePin()
        pairing().belongsTo(owner)
        await withNewOwner(stateDir, await loadPairingRecord(stateDir))
      },
    },
    machine === undefined ? undefined : await ordersFor(stateDir, machine),
  )
}

/**
 * Writes the new owner of a machine into its record, if the record of the orders names one: also at the start, since the agent may
 * have been killed between the two.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function withNewOwner(
  stateDir: string,
  record: PairingRecord | undefined,
): Promise<PairingRecord | undefined> {
  const owner = record === undefined ? undefined : await newOwnerOf(stateDir, record)
  if (record === undefined || owner === undefined) return record
  const mended = { ...record, owner }
  await savePairingRecord(stateDir, mended)
  return mended
}

/** Adds the work on orders to the report for the coordinator. */
export function reportWith(orders: MachineOrders, { token, status: about }: Report): Report {
  const status = { ...about, canChangeOwner: true }
  const isFollowing = orders.isFollowing(status.context)
  const work = orders.work()
  if (work === undefined) return { token, status: { ...status, isFollowing } }
  const progress = work.progress === undefined ? {} : { progress: work.progress }
  return { token, status: { ...status, isFollowing, state: 'applying', ...progress } }
}

/** Adds the work on orders, and a PIN for another client, to what the console shows. */
export function sourceWith(
  { orders, clientPin }: { readonly orders: MachineOrders; readonly clientPin: ClientPin },
  source: MachineViewSource,
): MachineViewSource {
  return {
    changed: source.changed,
    view() {
      const view = source.view()
      const { body } = view
      if (body.kind !== 'paired') return view
      const pin = clientPin.body()
      if (pin !== undefined) return { ...view, body: pin }
      const isFollowing = orders.isFollowing(body.context)
      const work = orders.work()
      if (work === undefined) return { ...view, body: { ...body, isFollowing } }
      const { type, context, progress = { done: 0, total: 0 } } = work
      const words = context === undefined ? 'a context' : contextWords(context)
      const activity =
        type === 'undo'
          ? ({ step: 'undoing', context: words } as const)
          : ({ step: 'applying', context: words, ...progress } as const)
      return { ...view, body: { ...body, isFollowing, activity } }
    },
  }
}
