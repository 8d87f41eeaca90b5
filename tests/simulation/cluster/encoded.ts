import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ScaleAnswer, ScaleRequest } from '@muster/protocol/wire/scaling.ts'
import type { Static, TSchema } from 'typebox'
import type { Answering } from './network.ts'

/** The same agent, with requests and answers that travel as JSON. @throws {TypeError} one of them breaks its schema */
export function encoded(answer: Answering): Answering {
  return (request) => asReceived(ScaleAnswer, answer(asReceived(ScaleRequest, request)))
}

function asReceived<S extends TSchema>(schema: S, message: Static<S>): Static<S> {
  const text = JSON.stringify(message)
  const received = decodeJson(schema, text)
  if (received === undefined) throw new TypeError(`the other side cannot read ${text}`)
  return received
}
