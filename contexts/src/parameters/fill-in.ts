import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { createProblemList } from '../userdata/problem.ts'
import { didYouMean } from '../userdata/suggest.ts'
import { START } from '../userdata/text.ts'
import { type Parameter, readParameters } from './declarations.ts'
import { valueProblem } from './value-problem.ts'

/** Values by name of the parameter. */
export type ParameterValues = ReadonlyMap<string, string>

/** Where values come from; what is missing in all of them has its default. */
export interface ParameterSources {
  /** Filled in for this context; a name that it does not have is a mistake. */
  readonly given: ParameterValues
  /** Filled in earlier, for another version perhaps. */
  readonly kept: ParameterValues
}

/** Parameters of a context, each with a value unless `diagnostics` has an error for it. */
export interface FilledParameters {
  readonly parameters: readonly Parameter[]
  readonly values: ParameterValues
  readonly diagnostics: ReturnType<typeof readParameters>['diagnostics']
}

/** No values. */
export const NO_VALUES: ParameterValues = new Map()

/** Fills in the parameters of a context. */
export function fillIn(
  document: Pick<ContextDocument, 'ini'>,
  { given, kept }: ParameterSources = withExamples(document),
): FilledParameters {
  const { parameters, diagnostics } = readParameters(document)
  const problems = createProblemList()
  const values = new Map<string, string>()
  for (const parameter of parameters) {
    const { key, span, isRequired } = parameter
    const value = given.get(key) ?? kept.get(key) ?? parameter.default ?? ''
    const fault = valueProblem(parameter, value)
    if (value === '' && isRequired === true) {
      const hint = parameter.description === '' ? undefined : printable(shorten(parameter.description, 200))
      problems.add('parameter-missing', span, `The parameter "${key}" needs a value`, hint)
    } else if (fault !== undefined) {
      problems.add('parameter-refused', span, `The value of "${key}" cannot be used: ${fault.message}`, fault.hint)
    } else values.set(key, value)
  }
  const names = parameters.map(({ key }) => key)
  for (const name of given.keys()) {
    if (names.includes(name)) continue
    const message = `This context has no parameter "${printable(shorten(name, 60))}"`
    problems.add('parameter-refused', START, message, () => didYouMean(name, names) ?? knownNames(names))
  }
  return { parameters, values, diagnostics: [...diagnostics, ...problems.all()] }
}

function knownNames(names: readonly string[]): string | undefined {
  return names.length === 0 ? undefined : `It has ${names.join(', ')}.`
}

/** Values that must not be shown. */
export function secretsOf({ parameters, values }: FilledParameters): readonly string[] {
  const secrets = parameters.flatMap(({ key, isSecret }) => (isSecret === true ? [values.get(key) ?? ''] : []))
  return secrets.filter((secret) => secret !== '')
}

/** These values, and examples in place of the others: for a look at a context away from any machine. */
export function withExamples(document: Pick<ContextDocument, 'ini'>, given = NO_VALUES): ParameterSources {
  return { given, kept: exampleValues(readParameters(document).parameters) }
}

/** A value of the right form for each parameter. */
export function exampleValues(parameters: readonly Parameter[]): ParameterValues {
  return new Map(parameters.map((one) => [one.key, one.default ?? one.example ?? exampleOf(one)]))
}

function exampleOf({ key, type, isSecret, choices, minimum = 1, maximum = minimum }: Parameter): string {
  if (choices?.[0] !== undefined) return choices[0]
  // Secrets are masked wherever they stand, so this is no word that stands elsewhere.
  if (type === 'text' && isSecret === true) return `example-of-${key}`
  return type === 'integer' ? `${Math.min(minimum, maximum)}` : EXAMPLES[type]
}

const EXAMPLE_KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f example'
const EXAMPLES: Readonly<Record<Parameter['type'], string>> = {
  text: 'example',
  boolean: 'on',
  integer: '1',
  choice: '',
  list: 'example',
  base64: 'ZXhhbXBsZQ==',
  users: 'example:example:',
  environment: 'EXAMPLE=1',
  repositories: 'example.org|example.org|ZXhhbXBsZQ==',
  icons: '',
  'ssh-keys': `example:${EXAMPLE_KEY}`,
  command: 'example:/bin/true',
  'ssh-key': EXAMPLE_KEY,
}
