import type { ParameterState } from '@muster/protocol/wire/contexts/parameters.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { type Parameter, readParameters } from './declarations.ts'
import type { ParameterSources } from './fill-in.ts'

/** Maximum length of a value that is shown. */
const MAX_SHOWN_CHARS = 1000

/** A parameter with its value and the value's source. */
export interface ParameterOrigin {
  readonly parameter: Parameter
  readonly source: ParameterState['source']
  readonly value: string
}

/** Returns the source of each parameter's value. */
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

/** Returns the parameter state that is shown to owners, without secrets. */
export function stateOf({ parameter, source, value }: ParameterOrigin): ParameterState {
  const isShown = parameter.isSecret !== true && source !== 'missing' && value.length <= MAX_SHOWN_CHARS
  return { name: parameter.key, source, ...(isShown ? { value } : {}) }
}
