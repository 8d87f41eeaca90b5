import { digestText } from '@muster/contexts/context/digest.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Proposal } from '@muster/protocol/orders/owned-machine.ts'
import { type ParameterOptions, readParameterOptions, rejectInvalidValues } from '../contexts/parameters.ts'
import { findVersion, parseContextName, plainText } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'

/** A context reference with the flags for decrypting and parsing it. */
export interface ContextChoice extends ParameterOptions {
  /** `NAME`, or `NAME@VERSION`. */
  readonly context: string
  readonly passphraseFile?: string | undefined
  readonly strict?: boolean | undefined
  readonly force?: boolean | undefined
}

/** A proposal, and whether its text is stored sealed and must therefore not be printed. */
export interface ContextProposal extends Proposal {
  readonly isSealed?: boolean
}

/** Fetches a stored context, decrypts it if it is sealed, and prepares it for sending to a machine. */
export async function readProposal(deps: CliDeps, api: ApiClient, choice: ContextChoice): Promise<ContextProposal> {
  const version = await findVersion(deps, api, parseContextName(choice.context), 'use')
  const text = await plainText(deps, version, choice.passphraseFile)
  const { contextId: id, contextName: name, version: number } = version
  const context = { id, name, version: number, digest: digestText(text) }
  const parameters = await readParameterOptions(deps, text, choice)
  rejectInvalidValues(text, parameters)
  return {
    context,
    text,
    isStrict: choice.strict === true,
    parameters,
    isSealed: text !== version.body,
    ...(choice.force === true && { isForced: true }),
  }
}
