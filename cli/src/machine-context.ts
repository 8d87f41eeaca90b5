import { digestText } from '@muster/contexts/context/digest.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Proposal } from '@muster/protocol/orders/owned-machine.ts'
import { type ParameterOptions, readParameterOptions, refuseUnusable } from './context-parameters.ts'
import { findVersion, parseContextName, plainText } from './stored-context.ts'
import type { CliWorld } from './world.ts'

/** Which context, and how to open and read it. */
export interface ContextChoice extends ParameterOptions {
  /** `NAME`, or `NAME@VERSION`. */
  readonly context: string
  readonly passphraseFile?: string | undefined
  readonly strict?: boolean | undefined
}

/** A stored context as it is sent to a machine: opened here if it was sealed. */
export async function readProposal(world: CliWorld, api: ApiClient, choice: ContextChoice): Promise<Proposal> {
  const version = await findVersion(world, api, parseContextName(choice.context), 'use')
  const text = await plainText(world, version, choice.passphraseFile)
  const { contextId: id, contextName: name, version: number } = version
  const context = { id, name, version: number, digest: digestText(text) }
  const parameters = await readParameterOptions(world, text, choice)
  refuseUnusable(text, parameters)
  return { context, text, isStrict: choice.strict === true, parameters }
}

/** Name and version for people. */
export function nameOf({ context }: Pick<Proposal, 'context'>): string {
  return context.version === undefined ? context.name : `${context.name}@${context.version}`
}
