import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ScaleRequest, ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Static, TSchema } from 'typebox'
import type { ScaleHandler } from './network.ts'

/** The same agent, with requests and answers that travel as JSON. @throws {TypeError} one of them breaks its schema */
export function encoded(handle: ScaleHandler): ScaleHandler {
  return (request) => asReceived(ScaleResponse, handle(asReceived(ScaleRequest, request)))
}

function asReceived<S extends TSchema>(schema: S, message: Static<S>): Static<S> {
  const text = JSON.stringify(message)
  const received = decodeJson(schema, text)
  if (received === undefined) throw new TypeError(`the other side cannot read ${text}`)
  return received
}
