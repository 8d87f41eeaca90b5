import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { parseInteger } from '../sections/option-values.ts'
import type { KeySchema } from '../sections/schema.ts'
import type { ContextDocument } from '../userdata/document.ts'
import type { Option } from '../userdata/ini.ts'
import { PARAMETERS_SECTION } from '../userdata/known-sections.ts'
import { createProblemList, type ProblemList } from '../userdata/problem.ts'
import { didYouMean } from '../userdata/suggest.ts'
import type { Span } from '../userdata/text.ts'
import { valueProblem } from './value-problem.ts'

/** A value that a context leaves open. As the key of a plugin has, it has a type, a range, choices and a description. */
export interface Parameter extends KeySchema {
  /** Heading under which forms show it. */
  readonly group: string | undefined
  /** Its line in the section `[parameters]`. */
  readonly span: Span
}

/** Most parameters of one context. */
export const MAX_PARAMETERS = 200

interface ParameterType extends Pick<KeySchema, 'type' | 'isSecret'> {
  readonly meaning: string
}

/** Types of parameters. */
export const PARAMETER_TYPES: Readonly<Record<string, ParameterType>> = {
  text: { type: 'text', meaning: 'A line of text.' },
  secret: { type: 'text', isSecret: true, meaning: 'A password or key: masked wherever it would be shown.' },
  integer: { type: 'integer', meaning: 'A whole number, between "minimum" and "maximum".' },
  boolean: { type: 'boolean', meaning: 'on or off.' },
  choice: { type: 'choice', meaning: 'One of "choices".' },
  list: { type: 'list', meaning: 'Words separated by commas.' },
  base64: { type: 'base64', meaning: 'Binary data in base64.' },
  'ssh-key': { type: 'ssh-key', meaning: 'An OpenSSH public key.' },
  'ssh-keys': { type: 'ssh-keys', meaning: 'Keys of accounts, as in "ssh_keys" of [cernvm].' },
  users: { type: 'users', isSecret: true, meaning: 'Accounts, as in "users" of [cernvm].' },
  environment: { type: 'environment', meaning: 'Variables, as in "environment" of [cernvm].' },
  repositories: { type: 'repositories', meaning: 'Repositories, as in "extra_repositories" of [cernvm].' },
}

/** Further lines of a parameter: `NAME.ATTRIBUTE = …` */
export const PARAMETER_ATTRIBUTES = {
  default: 'Value when nobody gives one. Without it, a value is required.',
  minimum: 'Smallest number.',
  maximum: 'Largest number.',
  choices: 'Values to choose from, separated by commas.',
  help: 'What the value is for; shown to whoever fills it in.',
  group: 'Heading of the form under which it is asked for.',
  example: 'Shown in the empty field, and used to check the context.',
} as const
type Attribute = keyof typeof PARAMETER_ATTRIBUTES
const ATTRIBUTES = Object.keys(PARAMETER_ATTRIBUTES)

const NAME = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/
const FORM = 'Write for example "workers = integer", and below it "workers.default = 4".'

/** Parameters of a context in the order of the text, and what is wrong with their declarations. */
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
      const message = `There is no parameter "${shown(name)}" above this`
      problems.add('parameter-invalid', keySpan, message, () => didYouMean(name, names) ?? FORM)
    } else if (!ATTRIBUTES.includes(attribute)) {
      const message = `A parameter has no "${shown(attribute)}"`
      problems.add('parameter-invalid', keySpan, message, () => didYouMean(attribute, ATTRIBUTES) ?? KNOWN_ATTRIBUTES)
    } else attributes.set(key, option)
  }
  const extra = declared[MAX_PARAMETERS]
  if (extra !== undefined)
    problems.add('parameter-invalid', extra.keySpan, `A context has at most ${MAX_PARAMETERS} parameters`)
  const parameters = declared.slice(0, MAX_PARAMETERS).flatMap((option) => readOne(option, attributes, problems))
  return { parameters, diagnostics: problems.all() }
}

const KNOWN_ATTRIBUTES = `Known are ${ATTRIBUTES.join(', ')}.`

function readOne(option: Option, all: ReadonlyMap<string, Option>, problems: ProblemList): readonly Parameter[] {
  const { key, value, keySpan, valueSpan } = option
  if (!NAME.test(key)) {
    const hint = 'A name has letters, digits and inner dashes, 63 at most.'
    problems.add('parameter-invalid', keySpan, `"${shown(key)}" cannot be the name of a parameter`, hint)
    return []
  }
  const known = PARAMETER_TYPES[value.toLowerCase()]
  if (known === undefined) {
    const types = Object.keys(PARAMETER_TYPES)
    const hint = () => didYouMean(value, types) ?? `Known are ${types.join(', ')}.`
    problems.add('parameter-invalid', valueSpan, `"${shown(value)}" is no type of a parameter`, hint)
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
    problems.add('parameter-invalid', valueSpan, `"${key}" is a choice without choices`, hint)
  }
  return [withDefault(schema, attribute('default'), problems)]
}

/** Without a default a value is required. */
function withDefault(parameter: Parameter, option: Option | undefined, problems: ProblemList): Parameter {
  if (option === undefined) return { ...parameter, isRequired: true }
  const { value, valueSpan } = option
  if (parameter.isSecret === true && value !== '') {
    const hint = 'Everybody who may read the context would know it. Remove the line; each machine gets its own value.'
    problems.add('parameter-invalid', option.keySpan, `The secret "${parameter.key}" cannot have a default`, hint)
    return { ...parameter, isRequired: true }
  }
  const fault = valueProblem(parameter, value)
  if (fault === undefined) return { ...parameter, default: value }
  problems.add('parameter-invalid', valueSpan, `The default of "${parameter.key}" cannot be used: ${fault.message}`)
  return { ...parameter, isRequired: true }
}

function limitOf(name: 'minimum' | 'maximum', option: Option | undefined, problems: ProblemList) {
  if (option === undefined) return {}
  const number = parseInteger(option.value)
  if (number !== undefined) return { [name]: number }
  problems.add('parameter-invalid', option.valueSpan, `The ${name} is not a whole number`)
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
