import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ScaleRequest, ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Static, TSchema } from 'typebox'
import type { ScaleHandler } from './network.ts'

/**
 * Wraps a handler so that requests and responses pass through JSON.
 *
 * @throws {TypeError} if a message violates its schema
 */
export function encoded(handle: ScaleHandler): ScaleHandler {
  return (request) => asReceived(ScaleResponse, handle(asReceived(ScaleRequest, request)))
}

function asReceived<S extends TSchema>(schema: S, message: Static<S>): Static<S> {
  const text = JSON.stringify(message)
  const received = decodeJson(schema, text)
  if (received === undefined) throw new TypeError(`the other side cannot read ${text}`)
  return received
}
