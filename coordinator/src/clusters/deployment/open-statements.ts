import { requireNumbersInRange } from '@muster/clusters/revisions/number-limits.ts'
import { findMachineProblems } from '@muster/clusters/revisions/validate-machines.ts'
import {
  type SignedDeployment,
  verifyBundle,
  verifyDeployment,
  verifyDocument,
} from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import {
  type DefinitionTrust,
  type SignedDefinition,
  verifyDefinition,
} from '@muster/protocol/orders/signed-definition.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { SignedClusterChange } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { ApiError } from '../../http/errors/api-error.ts'

/*
 * Agents and members verify everything themselves. The coordinator verifies it too, so that someone who has a token but no
 * key cannot replace a good revision with one that everybody refuses.
 */

/** A verified definition, with its deployment if it has one. */
export interface Statements {
  readonly signed: SignedDefinition
  readonly document: string
  readonly definition: ClusterDefinition
  readonly deployment: SignedDeployment | undefined
  /** Null without a deployment, and if an ending deployment's bundle is not available. */
  readonly bundle: string | null
}

/**
 * Verifies what a client has submitted or an agent has uploaded.
 *
 * @param storedBundle - used if the texts have no bundle
 * @param now - epoch milliseconds
 * @throws {ApiError} wrong-statement, invalid-deployment
 */
export function openStatements(
  texts: Omit<SignedClusterChange, 'base'>,
  trust: DefinitionTrust,
  storedBundle: string | null,
  now: number,
): Statements {
  try {
    const signed = verifyDefinition(texts.definition, trust)
    const definition = verifyDocument(signed, texts.document)
    const opened = { signed, document: texts.document, definition }
    const deployment = texts.deployment === undefined ? undefined : verifyDeployment(signed, texts.deployment)
    requireNumbersInRange(signed, deployment, now)
    if (deployment === undefined) return { ...opened, deployment, bundle: null }
    requireConsistent(deployment, definition)
    const isStored = storedBundle !== null && digestText(storedBundle) === deployment.bundle
    const bundle = texts.bundle ?? (isStored ? storedBundle : undefined)
    if (bundle === undefined && deployment.state.isEnding) return { ...opened, deployment, bundle: null }
    return { ...opened, deployment, bundle: verifyBundle(deployment, bundle) }
  } catch (cause) {
    if (!(cause instanceof OrderError)) throw cause
    throw new ApiError('wrong-statement', `${cause.message}.`, { cause })
  }
}

/** @throws {ApiError} invalid-deployment */
function requireConsistent({ state, agents }: SignedDeployment, definition: ClusterDefinition): void {
  const agentProblems = agents.flatMap(({ cloud, cloudId, peer }, index) => {
    const defined = definition.clouds.find(({ name }) => name === cloud)?.agents ?? []
    const pointer = `/agents/${index}`
    if (!defined.some((agent) => agent.peer === peer)) return [{ pointer, detail: `is not an agent of ${cloud}` }]
    const isFirst = agents.findIndex((other) => other.cloud === cloud || other.cloudId === cloudId) === index
    return isFirst ? [] : [{ pointer, detail: `${cloud} is listed twice` }]
  })
  const errors = [...findMachineProblems(state.machines, definition), ...agentProblems]
  if (errors.length > 0) throw new ApiError('invalid-deployment', undefined, { errors })
}
