import { type Parameter, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { readTypedValues } from '@muster/contexts/parameters/typed-values.ts'
import { valueProblem } from '@muster/contexts/parameters/value-problem.ts'
import { findUnusableValues } from '@muster/contexts/plan/unusable-values.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import type { Proposal } from '@muster/protocol/orders/owned-machine.ts'
import type { Refused } from '@muster/protocol/wire/order-messages.ts'
import type { ParameterRecord, ParameterState } from '@muster/protocol/wire/parameters.ts'
import type { Command } from 'commander'
import { CliError } from './cli-error.ts'
import { DEFAULT_FACTS } from './default-facts.ts'
import { readBytes } from './text-file.ts'
import type { CliWorld } from './world.ts'

/** Options by which the parameters of a context are filled in. */
export interface ParameterOptions {
  readonly set?: readonly string[]
  readonly parameters?: string | undefined
}

const MAX_FILE_BYTES = 1024 * 1024

/** Adds `--set` and `--parameters`. */
export function withParameterOptions(command: Command): Command {
  return command
    .option('--set <name=value>', 'value for a parameter of the context; may be repeated', collect, [])
    .option('--parameters <file>', 'values for parameters, a line NAME = VALUE for each; "-" is standard input')
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, value]
}

/**
 * Values for the parameters of a context, as the options give them.
 *
 * @throws {CliError} bad-file; {ContextError} invalid
 */
export async function readParameterOptions(
  world: CliWorld,
  context: string,
  { set = [], parameters }: ParameterOptions,
): Promise<ParameterRecord> {
  const bytes = parameters === undefined ? undefined : await readBytes(world.terminal, parameters, MAX_FILE_BYTES)
  return readTypedValues(context, { set, file: bytes === undefined ? undefined : new TextDecoder().decode(bytes) })
}

/**
 * Refuses values with which the context would leave something out, such as the account of somebody whose name is none.
 *
 * @throws {ContextError} invalid
 */
export function refuseUnusable(context: string, values: ParameterRecord): void {
  const [found] = unusable(context, values)
  if (found === undefined) return
  const [name, { message, hint }] = found
  throw new ContextError(
    'invalid',
    `The value of "${name}" cannot be used: ${message}`,
    hint === undefined ? {} : { hint },
  )
}

/**
 * The proposal with answers for the parameters that a machine has no value for; undefined when it was refused for another
 * reason.
 *
 * @throws {CliError} usage - nobody can be asked
 */
export async function fillInMissing(
  world: CliWorld,
  proposal: Proposal,
  refusal: Refused,
): Promise<Proposal | undefined> {
  const missing = (refusal.parameters ?? []).filter(({ source }) => source === 'missing').map(({ name }) => name)
  if (refusal.code !== 'parameters-missing' || missing.length === 0) return undefined
  return await askForParameters(world, proposal, missing)
}

/** Asks for what a context needs and the proposal does not have, before there is a machine. @throws as `fillInMissing` */
export async function fillInRequired(world: CliWorld, proposal: Proposal): Promise<Proposal> {
  const { parameters } = readParameters(decodeContext(proposal.text))
  const given = proposal.parameters ?? {}
  const missing = parameters.filter(({ key, isRequired }) => isRequired === true && !Object.hasOwn(given, key))
  if (missing.length === 0) return proposal
  return await askForParameters(
    world,
    proposal,
    missing.map(({ key }) => key),
  )
}

async function askForParameters(world: CliWorld, proposal: Proposal, missing: readonly string[]): Promise<Proposal> {
  if (!world.terminal.isInteractive) {
    throw new CliError('usage', `The context needs a value for ${missing.join(', ')}`, {
      hint: 'Give it with --set NAME=VALUE; a secret in a file, with --parameters FILE.',
    })
  }
  world.terminal.note('This context has to be filled in.')
  const { parameters } = readParameters(decodeContext(proposal.text))
  const answers: Record<string, string> = {}
  for (const parameter of parameters)
    if (missing.includes(parameter.key)) answers[parameter.key] = await askFor(world, proposal.text, parameter)
  return { ...proposal, parameters: { ...proposal.parameters, ...answers } }
}

/** Asks until the answer is of the right type, and the context can use it. */
async function askFor({ terminal, signal }: CliWorld, context: string, parameter: Parameter): Promise<string> {
  const { key, description, choices, isSecret } = parameter
  if (description !== '') terminal.note(printable(description))
  const question = `${key}${choices === undefined ? '' : ` (${choices.map(printable).join(', ')})`}: `
  for (;;) {
    const answer =
      isSecret === true ? (await terminal.askHidden(question, signal)).reveal() : await terminal.ask(question, signal)
    const value = answer.trim()
    const fault = value === '' ? { message: 'A value is needed' } : valueProblem(parameter, value)
    const problem = fault ?? unusable(context, { [key]: value }).get(key)
    if (problem === undefined) return value
    terminal.note(`${problem.message}.${problem.hint === undefined ? '' : ` ${problem.hint}`}`)
  }
}

function unusable(context: string, values: ParameterRecord): ReturnType<typeof findUnusableValues> {
  return findUnusableValues(decodeContext(context), DEFAULT_FACTS, new Map(Object.entries(values)))
}

/** The values with which a context is planned, for people. */
export function showParameters({ terminal }: CliWorld, states: readonly ParameterState[]): void {
  for (const { name, source, value } of states) {
    const words = source === 'default' ? ' (default)' : source === 'kept' ? ' (as before)' : ''
    terminal.note(`  ${name} = ${value === undefined ? '••••••' : printable(value) || '""'}${words}`)
  }
}
