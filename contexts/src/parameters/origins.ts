import type { ParameterState } from '@muster/protocol/wire/parameters.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { type Parameter, readParameters } from './declarations.ts'
import type { ParameterSources } from './fill-in.ts'

/** Longer values are not shown. */
const MAX_SHOWN_CHARS = 1000

/** A parameter with its value, and where that comes from. */
export interface ParameterOrigin {
  readonly parameter: Parameter
  readonly source: ParameterState['source']
  readonly value: string
}

/** Where the value of each parameter of a context comes from. */
export function originsOf(
  document: Pick<ContextDocument, 'ini'>,
  { given, kept }: ParameterSources,
): readonly ParameterOrigin[] {
  return readParameters(document).parameters.map((parameter) => {
    const { key, isRequired } = parameter
    const found = given.get(key)
    if (found !== undefined) return { parameter, source: 'given', value: found }
    const earlier = kept.get(key)
    if (earlier !== undefined) return { parameter, source: 'kept', value: earlier }
    return { parameter, source: isRequired === true ? 'missing' : 'default', value: parameter.default ?? '' }
  })
}

/** As owners see it; without secrets. */
export function stateOf({ parameter, source, value }: ParameterOrigin): ParameterState {
  const isShown = parameter.isSecret !== true && source !== 'missing' && value.length <= MAX_SHOWN_CHARS
  return { name: parameter.key, source, ...(isShown ? { value } : {}) }
}
