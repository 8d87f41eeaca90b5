import { type Static, Type } from 'typebox'

/** Maximum length of a parameter value, in UTF-16 code units. */
export const MAX_PARAMETER_CHARS = 100_000

/** Values for the parameters of a context, by name. */
export const ParameterRecord = Type.Record(
  Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
  Type.String({ maxLength: MAX_PARAMETER_CHARS }),
)
export type ParameterRecord = Static<typeof ParameterRecord>

/**
 * The source of a parameter's value: `given` in this order, `kept` from an earlier one, the context's `default`, or
 * `missing`.
 */
export const ParameterState = Type.Object({
  name: Type.String(),
  source: Type.Union([Type.Literal('given'), Type.Literal('kept'), Type.Literal('default'), Type.Literal('missing')]),
  /** Omitted for secrets and long values. */
  value: Type.Optional(Type.String()),
})
export type ParameterState = Static<typeof ParameterState>
