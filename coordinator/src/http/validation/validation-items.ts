import type { Problem } from '@muster/protocol/wire/common.ts'
import type { FastifySchemaValidationError } from 'fastify'
import { ApiError } from '../errors/api-error.ts'

type Item = NonNullable<Problem['errors']>[number]

/** Schema keywords whose errors only repeat a more specific error. */
const REPEATING = new Set(['const', 'anyOf', 'additionalProperties'])

/** Replacements for validator messages that are too technical. */
const MESSAGES: Readonly<Record<string, string>> = { boolean: 'is not a known field' }

/** Maximum problems listed in one response. */
const MAX_ITEMS = 50

/** Creates the error for a request with invalid fields. Its message names the first. */
export function invalidInput(items: readonly Item[]): ApiError {
  const [first] = items
  const detail = first === undefined ? 'The request is not valid.' : `${first.pointer || 'The body'} ${first.detail}.`
  return new ApiError('invalid-request', detail, { errors: items.slice(0, MAX_ITEMS) })
}

/**
 * Converts validation errors to readable entries, one per field.
 *
 * @param part - `body`, or another part of the request, which then prefixes the pointer
 */
export function validationItems(found: readonly FastifySchemaValidationError[], part: string): Item[] {
  const prefix = part === 'body' ? '' : `/${part}`
  const details = new Map<string, Set<string>>()
  const add = (pointer: string, detail: string) => {
    details.getOrInsert(pointer, new Set()).add(detail)
  }
  for (const { keyword, instancePath, params, message } of found) {
    if (keyword === 'required') {
      for (const name of listOf(params['requiredProperties'])) add(`${prefix}${instancePath}/${name}`, 'is missing')
    } else if (!REPEATING.has(keyword)) {
      add(prefix + instancePath, MESSAGES[keyword] ?? message ?? 'is not valid')
    }
  }
  for (const [pointer, choices] of choicesOf(found)) add(prefix + pointer, `must be one of ${choices.join(', ')}`)
  return [...details].map(([pointer, texts]) => ({ pointer, detail: [...texts].join(', ') }))
}

/** Collects the allowed values by pointer from the failed alternatives. */
function choicesOf(found: readonly FastifySchemaValidationError[]): ReadonlyMap<string, readonly string[]> {
  const choices = new Map<string, string[]>()
  for (const { keyword, instancePath, params } of found) {
    if (keyword !== 'const') continue
    choices.getOrInsert(instancePath, []).push(String(params['allowedValue']))
  }
  return choices
}

function listOf(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : []
}
