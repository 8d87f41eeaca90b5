import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { ConsoleError } from '@muster/clusters/operations/read-console.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { sealFor } from '@muster/protocol/orders/sealed.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import {
  type CloudMachinesRequest,
  type CloudMachinesResponse,
  CloudOrder,
  type CloudOrderResponse,
  type DeleteVolumeRequest,
} from '@muster/protocol/wire/clusters/cloud-machines.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { requireUnexpired } from '../consoles/replay-guard.ts'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { VolumeController } from '../volumes/volume-controller.ts'
import type { VolumeRecord } from '../volumes/volume-record.ts'
import { rejectionOf } from './cloud-machines.ts'

/** Dependencies of `createCloudOrderHandler`. */
export interface CloudOrderDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly log: Log
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry'>
  readonly cloudId: string
  /** The keyring of the cloud's owner, if it is known. */
  keyring(): Keyring | undefined
  /** The keyring of any account, if it is known. */
  keyringOf(account: string): Keyring | undefined
  handle(request: CloudMachinesRequest): CloudMachinesResponse
  readonly volumes: Pick<VolumeController, 'records' | 'delete'>
}

/** The orders that changed something, until they expire. They are persisted, so that a restart allows no replay. */
const HandledOrders = Type.Array(Type.Object({ nonce: Type.String(), validUntil: Type.Number() }))
const HANDLED_ORDERS = defineEntry('cloud orders', HandledOrders)

/**
 * Creates the handler for orders that the coordinator relays. The coordinator is not trusted, so each must be signed by
 * one of the clients of the cloud's owner, or for a volume by one of its owner's.
 *
 * @returns a function that returns the sealed response, or undefined if the request is no signed `CloudOrder`
 */
export function createCloudOrderHandler(deps: CloudOrderDeps): (request: string) => Promise<string | undefined> {
  const { clock, journal, log } = deps
  let handled = HANDLED_ORDERS.get(journal) ?? []
  /** For redeliveries after a lost response. */
  const responses = new Map<string, CloudOrderResponse>()

  const remember = (nonce: string, validUntil: number) => {
    const isValid = (order: { readonly validUntil: number }) => order.validUntil > clock.now()
    for (const order of handled) if (!isValid(order)) responses.delete(order.nonce)
    handled = [...handled.filter(isValid), { nonce, validUntil }]
    try {
      HANDLED_ORDERS.set(journal, handled)
    } catch (error) {
      log.error({ error }, 'failed to write an order to the journal')
      throw new CloudOrderError('not-possible', "The agent's journal is not writable", {
        hint: 'Free disk space on its host.',
      })
    }
  }

  const carryOut = (request: CloudOrder['request'], isVolumeOwner: boolean): CloudOrderResponse => {
    if (request.type !== 'delete-volume') return deps.handle(request)
    requireAsShown(deps.volumes.records().get(request.volume), request)
    deps.volumes.delete(request.volume, isVolumeOwner ? 'owner' : 'cloud-owner')
    return { type: 'accepted' }
  }

  const respond = ({
    by,
    value: { cloudId, nonce, expiresAt, request },
  }: Statement<CloudOrder>): CloudOrderResponse => {
    const volume = request.type === 'delete-volume' ? deps.volumes.records().get(request.volume) : undefined
    if (cloudId === deps.cloudId && request.type === 'delete-volume' && volume === undefined)
      return { type: 'accepted' }
    const isVolumeOwner = volume !== undefined && knowsClient(deps.keyringOf(volume.account.owner), by)
    if (cloudId !== deps.cloudId || !(isVolumeOwner || knowsClient(deps.keyring(), by))) {
      throw new CloudOrderError('unknown-client', "This cloud's agent does not recognize this browser or CLI", {
        hint: 'Authorize it with "muster device link" in the CLI, or on the settings page in a browser. On the agent\'s host, you can use "muster-cloud-agent machines" instead.',
      })
    }
    const validUntil = requireUnexpired(expiresAt, clock.now())
    if (request.type === 'list') return deps.handle(request)
    const earlier = responses.get(nonce)
    if (earlier !== undefined) return earlier
    if (handled.some((order) => order.nonce === nonce)) {
      throw new CloudOrderError('expired', 'The agent has already handled this order', { hint: 'Try again.' })
    }
    remember(nonce, validUntil)
    const response = carryOut(request, isVolumeOwner)
    responses.set(nonce, response)
    return response
  }

  const responseTo = (order: Statement<CloudOrder>): CloudOrderResponse => {
    try {
      return respond(order)
    } catch (error) {
      if (error instanceof CloudOrderError) return rejectionOf(error)
      if (!(error instanceof ConsoleError)) throw error
      return rejectionOf(new CloudOrderError('expired', error.message, { hint: error.hint ?? '' }))
    }
  }

  return async (request) => {
    const order = decodeOrder(request)
    return order && (await sealFor([order.value.sealing], encodeJson(responseTo(order))))
  }
}

/** @throws {CloudOrderError} not-possible - the order is based on a list that was outdated or altered */
function requireAsShown(volume: VolumeRecord | undefined, { name, account, deleteData }: DeleteVolumeRequest): void {
  const isConfirmed = deleteData || volume?.phase === 'lost' || volume?.phase === 'deleting'
  if (volume?.name === name && volume.account.owner === account && isConfirmed) return
  throw new CloudOrderError('not-possible', `The volume ${name} is not as it was listed, so nothing was deleted`, {
    hint: 'List the volumes again. If this happens again, tell the operator of the coordinator.',
  })
}

function decodeOrder(request: string): Statement<CloudOrder> | undefined {
  try {
    return readStatement('cloud-order', CloudOrder, decodeBase64url(request))
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
