import type { ParameterRecord } from '@muster/protocol/wire/parameters.ts'
import { readParameters } from '../parameters/declarations.ts'
import { valueProblem } from '../parameters/value-problem.ts'
import { decodeContext } from '../userdata/decode.ts'

/** Longest part of a link with values that is read. */
const MAX_CHARS = 8000

/**
 * Address of an entry for other sites, with values for its parameters. They are behind `#`, so that no server sees them.
 *
 * @param values - no secrets: links get into histories, chats and pages
 */
export function entryLink(baseUrl: string, owner: string, name: string, values: ParameterRecord): string {
  const filled = new URLSearchParams({ ...values }).toString()
  const address = `${baseUrl.replace(/\/$/, '')}/market/${encodeURIComponent(owner)}/${encodeURIComponent(name)}`
  return filled === '' ? address : `${address}#${filled}`
}

/** Values in the part of such an address behind `#`. */
export function readLinkedValues(hash: string): ParameterRecord {
  return Object.fromEntries(new URLSearchParams(hash.replace(/^#/, '').slice(0, MAX_CHARS)))
}

/** Those of the values that a context can take: of the right type, and no secrets, which nobody should have from a link. */
export function usableValues(text: string, linked: ParameterRecord): ParameterRecord {
  const { parameters } = readParameters(decodeContext(text))
  const usable = parameters.flatMap((parameter) => {
    const value = Object.hasOwn(linked, parameter.key) ? linked[parameter.key] : undefined
    const isUsable = value !== undefined && parameter.isSecret !== true && valueProblem(parameter, value) === undefined
    return isUsable ? [[parameter.key, value] as const] : []
  })
  return Object.fromEntries(usable)
}
