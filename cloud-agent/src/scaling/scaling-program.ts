import { MeshError } from '@muster/mesh/fault.ts'
import type { AnswerProgram } from '@muster/mesh/node/program-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ScaleRequest } from '@muster/protocol/wire/scaling.ts'
import type { AnswerHead } from './answer-head.ts'

/** Serves `/muster/scale/1`. A request that cannot be read is refused as `malformed`, and changes nothing. */
export function scalingProgram(answer: AnswerHead): AnswerProgram {
  return async (bytes, peer) => {
    const request = decodeJson(ScaleRequest, bytes)
    if (request === undefined) throw new MeshError('malformed', 'The request of the head has an unknown format')
    return new TextEncoder().encode(JSON.stringify(answer(request, peer)))
  }
}
