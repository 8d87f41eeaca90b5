import { type Parameter, readParameters } from '@muster/contexts/parameters/declarations.ts'
import { readTypedValues } from '@muster/contexts/parameters/typed-values.ts'
import { valueProblem } from '@muster/contexts/parameters/value-problem.ts'
import { findUnusableValues } from '@muster/contexts/plan/unusable-values.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import type { Proposal } from '@muster/protocol/orders/owned-machine.ts'
import type { ParameterRecord, ParameterState } from '@muster/protocol/wire/contexts/parameters.ts'
import type { Refused } from '@muster/protocol/wire/orders/order-messages.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CliDeps } from '../deps.ts'
import { rememberSecretFile } from '../files/secret-files.ts'
import { readTextFile } from '../files/text-file.ts'
import { collect } from '../option-parsers.ts'
import { DEFAULT_FACTS } from './default-facts.ts'

/** Flags that set context parameters. */
export interface ParameterOptions {
  readonly set?: readonly string[]
  readonly parameters?: string | undefined
}

const MAX_FILE_BYTES = 1024 * 1024

/** Adds `--set` and `--parameters`. */
export function withParameterOptions(command: Command): Command {
  return command
    .option('--set <name=value>', 'Set a context parameter (repeatable)', collect, [])
    .option('--parameters <file>', 'Read parameters from a file of NAME = VALUE lines ("-" for standard input)')
}

/**
 * Reads parameter values from `--set` and `--parameters`.
 *
 * @throws {CliError} bad-file; {ContextError} invalid
 */
export async function readParameterOptions(
  deps: CliDeps,
  context: string,
  { set = [], parameters }: ParameterOptions,
): Promise<ParameterRecord> {
  const file = parameters === undefined ? undefined : await readTextFile(deps.terminal, parameters, MAX_FILE_BYTES)
  if (parameters !== undefined) await rememberSecretFile(deps, parameters)
  return readTypedValues(context, { set, file })
}

/**
 * Rejects values that would make the context skip a setting, such as an invalid username.
 *
 * @throws {ContextError} invalid
 */
export function rejectInvalidValues(context: string, values: ParameterRecord): void {
  const [found] = unusable(context, values)
  if (found === undefined) return
  const [name, { message, hint }] = found
  throw new ContextError('invalid', `Invalid parameter "${name}": ${message}`, hint === undefined ? {} : { hint })
}

/**
 * Prompts for the parameters that a machine reported as missing and returns the updated proposal. Returns undefined if
 * the machine rejected the proposal for another reason.
 *
 * @throws {CliError} usage - the terminal is not interactive
 */
export async function fillInMissing(
  deps: CliDeps,
  proposal: Proposal,
  refusal: Refused,
): Promise<Proposal | undefined> {
  const missing = (refusal.parameters ?? []).filter(({ source }) => source === 'missing').map(({ name }) => name)
  if (refusal.code !== 'parameters-missing' || missing.length === 0) return undefined
  return await promptForParameters(deps, proposal, missing)
}

/** Prompts for missing required parameters before a machine exists. @throws as `fillInMissing` */
export async function fillInRequired(deps: CliDeps, proposal: Proposal): Promise<Proposal> {
  const { parameters } = readParameters(decodeContext(proposal.text))
  const given = proposal.parameters ?? {}
  const missing = parameters.filter(({ key, isRequired }) => isRequired === true && !Object.hasOwn(given, key))
  if (missing.length === 0) return proposal
  return await promptForParameters(
    deps,
    proposal,
    missing.map(({ key }) => key),
  )
}

async function promptForParameters(deps: CliDeps, proposal: Proposal, missing: readonly string[]): Promise<Proposal> {
  if (!deps.terminal.isInteractive) {
    throw new CliError('usage', `The context requires a value for ${missing.join(', ')}`, {
      hint: 'Pass it with --set NAME=VALUE. For secrets, use --parameters FILE.',
    })
  }
  deps.terminal.note('This context requires parameter values.')
  const { parameters } = readParameters(decodeContext(proposal.text))
  const values: Record<string, string> = {}
  for (const parameter of parameters)
    if (missing.includes(parameter.key)) values[parameter.key] = await promptForValue(deps, proposal.text, parameter)
  return { ...proposal, parameters: { ...proposal.parameters, ...values } }
}

/** Prompts until the value has the right type and is valid in the context. */
async function promptForValue({ terminal, signal }: CliDeps, context: string, parameter: Parameter): Promise<string> {
  const { key, description, choices, isSecret } = parameter
  if (description !== '') terminal.note(printable(description))
  const message = `${key}${choices === undefined ? '' : ` (${choices.map(printable).join(', ')})`}: `
  for (;;) {
    const reply =
      isSecret === true
        ? (await terminal.promptHidden(message, signal)).reveal()
        : await terminal.prompt(message, signal)
    const value = reply.trim()
    const fault = value === '' ? { message: 'A value is required' } : valueProblem(parameter, value)
    const problem = fault ?? unusable(context, { [key]: value }).get(key)
    if (problem === undefined) return value
    terminal.note(`${problem.message}.${problem.hint === undefined ? '' : ` ${problem.hint}`}`)
  }
}

function unusable(context: string, values: ParameterRecord): ReturnType<typeof findUnusableValues> {
  return findUnusableValues(decodeContext(context), DEFAULT_FACTS, new Map(Object.entries(values)))
}

/** Prints the parameter values used for a plan, with secrets masked. */
export function showParameters({ terminal }: CliDeps, states: readonly ParameterState[]): void {
  for (const { name, source, value } of states) {
    const suffix = source === 'default' ? ' (default)' : source === 'kept' ? ' (unchanged)' : ''
    terminal.note(`  ${name} = ${value === undefined ? '••••••' : printable(value) || '""'}${suffix}`)
  }
}
