import type { Static, TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { CloudError } from '../cloud/cloud-error.ts'

/**
 * Validates a cloud response against a schema. Unknown fields are allowed, because clouds add some with each release.
 *
 * @param from - name of the sender, for the error message
 * @throws {CloudError} unavailable - the response does not match; the message includes the path but never the value
 */
export function decodeResponse<S extends TSchema>(schema: S, value: unknown, from: string): Static<S> {
  if (Value.Check(schema, value)) return value
  const [first] = Value.Errors(schema, value)
  const where = first === undefined || first.instancePath === '' ? 'the response' : first.instancePath
  throw new CloudError(
    'unavailable',
    `${from} returned a malformed response: ${where} ${first?.message ?? 'is invalid'}`,
    {
      hint: 'Check that the URL points to the API, not to a web page or proxy.',
    },
  )
}
