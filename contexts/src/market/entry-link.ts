import type { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { readParameters } from '../parameters/declarations.ts'
import { valueProblem } from '../parameters/value-problem.ts'
import { decodeContext } from '../userdata/decode.ts'

/** Maximum length of a link fragment that is parsed for values. */
const MAX_CHARS = 8000

/**
 * Builds a shareable link to a market entry with parameter values. The values go in the fragment, so no server sees
 * them.
 *
 * @param values - must not contain secrets, because links end up in histories, chats and pages
 */
export function entryLink(baseUrl: string, owner: string, name: string, values: ParameterRecord): string {
  const filled = new URLSearchParams({ ...values }).toString()
  const address = `${baseUrl.replace(/\/$/, '')}/market/${encodeURIComponent(owner)}/${encodeURIComponent(name)}`
  return filled === '' ? address : `${address}#${filled}`
}

/** Parses the parameter values in the fragment of an entry link. */
export function readLinkedValues(hash: string): ParameterRecord {
  return Object.fromEntries(new URLSearchParams(hash.replace(/^#/, '').slice(0, MAX_CHARS)))
}

/** Keeps the linked values that are valid for a context. Secrets are never accepted from a link. */
export function usableValues(text: string, linked: ParameterRecord): ParameterRecord {
  const { parameters } = readParameters(decodeContext(text))
  const usable = parameters.flatMap((parameter) => {
    const value = Object.hasOwn(linked, parameter.key) ? linked[parameter.key] : undefined
    const isUsable = value !== undefined && parameter.isSecret !== true && valueProblem(parameter, value) === undefined
    return isUsable ? [[parameter.key, value] as const] : []
  })
  return Object.fromEntries(usable)
}
