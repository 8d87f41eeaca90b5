import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { parseInteger } from '../sections/option-values.ts'
import type { KeySchema } from '../sections/schema.ts'
import { createProblemList, type ProblemList } from '../userdata/diagnostics/problem.ts'
import { didYouMean } from '../userdata/diagnostics/suggest.ts'
import type { ContextDocument } from '../userdata/document.ts'
import type { Option } from '../userdata/ini/ini.ts'
import { PARAMETERS_SECTION } from '../userdata/known-sections.ts'
import type { Span } from '../userdata/text.ts'
import { valueProblem } from './value-problem.ts'

/** A value that the user of a context supplies. Like a plugin key, it has a type, range, choices and description. */
export interface Parameter extends KeySchema {
  /** Form heading under which it is shown. */
  readonly group: string | undefined
  /** Its declaration in the `[parameters]` section. */
  readonly span: Span
}

/** Maximum number of parameters per context. */
export const MAX_PARAMETERS = 200

interface ParameterType extends Pick<KeySchema, 'type' | 'isSecret'> {
  readonly meaning: string
}

/** The parameter types, by name. */
export const PARAMETER_TYPES: Readonly<Record<string, ParameterType>> = {
  text: { type: 'text', meaning: 'A line of text.' },
  secret: { type: 'text', isSecret: true, meaning: 'A password or key. It is masked in all output.' },
  integer: { type: 'integer', meaning: 'An integer between "minimum" and "maximum".' },
  boolean: { type: 'boolean', meaning: 'on or off.' },
  choice: { type: 'choice', meaning: 'One of the values in "choices".' },
  list: { type: 'list', meaning: 'A comma-separated list.' },
  base64: { type: 'base64', meaning: 'Base64-encoded binary data.' },
  'ssh-key': { type: 'ssh-key', meaning: 'An OpenSSH public key.' },
  'ssh-keys': { type: 'ssh-keys', meaning: 'SSH keys for accounts, as in "ssh_keys" of [cernvm].' },
  users: {
    type: 'users',
    isSecret: true,
    meaning: 'User accounts, in the same format as the "users" key in [cernvm].',
  },
  environment: { type: 'environment', meaning: 'Environment variables, as in "environment" of [cernvm].' },
  repositories: { type: 'repositories', meaning: 'Repositories, as in "extra_repositories" of [cernvm].' },
}

/** Attributes of a parameter, written as `NAME.ATTRIBUTE = …`. */
export const PARAMETER_ATTRIBUTES = {
  default: 'Value to use if none is given. Without a default, the parameter is required.',
  minimum: 'Smallest allowed number.',
  maximum: 'Largest allowed number.',
  choices: 'Allowed values, separated by commas.',
  help: 'Help text for the person who fills in the value.',
  group: 'Form heading under which the parameter appears.',
  example: 'Shown as a hint in the empty field, and used to validate the context.',
} as const
type Attribute = keyof typeof PARAMETER_ATTRIBUTES
const ATTRIBUTES = Object.keys(PARAMETER_ATTRIBUTES)

const NAME = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/
const FORM = 'For example, write "workers = integer", followed by "workers.default = 4".'

/** Parses the parameter declarations of a context, in text order, with their diagnostics. */
export function readParameters({ ini }: Pick<ContextDocument, 'ini'>) {
  const problems = createProblemList()
  const options = [...(ini.sections.get(PARAMETERS_SECTION)?.options.values() ?? [])]
  const declared = options.filter(({ key }) => !key.includes('.'))
  const names = declared.map(({ key }) => key)
  const attributes = new Map<string, Option>()
  for (const option of options) {
    const { key, keySpan } = option
    const dot = key.lastIndexOf('.')
    if (dot === -1) continue
    const [name, attribute] = [key.slice(0, dot), key.slice(dot + 1)]
    if (!names.includes(name)) {
      const message = `The parameter "${shown(name)}" is not declared`
      problems.add('parameter-invalid', keySpan, message, () => didYouMean(name, names) ?? FORM)
    } else if (!ATTRIBUTES.includes(attribute)) {
      const message = `Unknown parameter attribute "${shown(attribute)}"`
      problems.add('parameter-invalid', keySpan, message, () => didYouMean(attribute, ATTRIBUTES) ?? KNOWN_ATTRIBUTES)
    } else attributes.set(key, option)
  }
  const extra = declared[MAX_PARAMETERS]
  if (extra !== undefined)
    problems.add('parameter-invalid', extra.keySpan, `A context can have at most ${MAX_PARAMETERS} parameters`)
  const parameters = declared.slice(0, MAX_PARAMETERS).flatMap((option) => readOne(option, attributes, problems))
  return { parameters, diagnostics: problems.all() }
}

const KNOWN_ATTRIBUTES = `Valid attributes are ${ATTRIBUTES.join(', ')}.`

function readOne(option: Option, all: ReadonlyMap<string, Option>, problems: ProblemList): readonly Parameter[] {
  const { key, value, keySpan, valueSpan } = option
  if (!NAME.test(key)) {
    const hint = 'Use up to 63 letters, digits and dashes, with no dash at the start or end.'
    problems.add('parameter-invalid', keySpan, `"${shown(key)}" is not a valid parameter name`, hint)
    return []
  }
  const known = PARAMETER_TYPES[value.toLowerCase()]
  if (known === undefined) {
    const types = Object.keys(PARAMETER_TYPES)
    const hint = () => didYouMean(value, types) ?? `Valid types are ${types.join(', ')}.`
    problems.add('parameter-invalid', valueSpan, `"${shown(value)}" is not a valid parameter type`, hint)
  }
  const attribute = (name: Attribute) => all.get(`${key}.${name}`)
  const choices = listOf(attribute('choices'))
  const schema: Parameter = {
    key,
    type: known?.type ?? 'text',
    ...(known?.isSecret === true ? { isSecret: true } : {}),
    ...(choices.length === 0 ? {} : { choices }),
    ...limitOf('minimum', attribute('minimum'), problems),
    ...limitOf('maximum', attribute('maximum'), problems),
    ...textOf('example', attribute('example')),
    description: attribute('help')?.value ?? '',
    group: attribute('group')?.value,
    span: keySpan,
  }
  if (schema.type === 'choice' && choices.length === 0) {
    const hint = `Write ${key}.choices = ONE, ANOTHER`
    problems.add('parameter-invalid', valueSpan, `"${key}" has the type "choice", but lists no choices`, hint)
  }
  return [withDefault(schema, attribute('default'), problems)]
}

/** A parameter without a default is required. */
function withDefault(parameter: Parameter, option: Option | undefined, problems: ProblemList): Parameter {
  if (option === undefined) return { ...parameter, isRequired: true }
  const { value, valueSpan } = option
  if (parameter.isSecret === true && value !== '') {
    const hint = 'Anyone who can read the context would see it. Remove the line and set the value for each machine.'
    problems.add('parameter-invalid', option.keySpan, `The secret "${parameter.key}" cannot have a default`, hint)
    return { ...parameter, isRequired: true }
  }
  const fault = valueProblem(parameter, value)
  if (fault === undefined) return { ...parameter, default: value }
  problems.add('parameter-invalid', valueSpan, `Invalid default for "${parameter.key}": ${fault.message}`)
  return { ...parameter, isRequired: true }
}

function limitOf(name: 'minimum' | 'maximum', option: Option | undefined, problems: ProblemList) {
  if (option === undefined) return {}
  const number = parseInteger(option.value)
  if (number !== undefined) return { [name]: number }
  problems.add('parameter-invalid', option.valueSpan, `The "${name}" attribute is not an integer`)
  return {}
}

function textOf(name: 'example', option: Option | undefined) {
  return option === undefined ? {} : { [name]: option.value }
}

function listOf(option: Option | undefined): readonly string[] {
  return (option?.value ?? '')
    .split(',')
    .map((one) => one.trim())
    .filter((one) => one !== '')
}

function shown(text: string): string {
  return printable(shorten(text, 60))
}
