import { machinesAfterAmendment } from '@muster/clusters/operations/replacements.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Amendment } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import type { Deployment } from './open-deployment.ts'

/**
 * An amendment with a valid signature. An amendment is a change that the owner made with `--via`, bypassing the
 * coordinator.
 */
export interface VerifiedAmendment {
  readonly content: Amendment
  /** Signing key of the client. The caller must check that this client is authorized. */
  readonly by: string
  /** The original signed statement in base64url, for storage and forwarding. */
  readonly signed: string
}

/** Decodes an amendment and verifies its signature. @throws {OrderError} forged, protocol; {PairingError} protocol */
export function openAmendment(signed: string): VerifiedAmendment {
  const { by, value } = readStatement('amendment', Amendment, decodeBase64url(signed))
  return { content: value, by, signed }
}

/** Orders two amendments of the same revision. Ties are broken deterministically, so all agents pick the same one. */
export function isNewer(candidate: VerifiedAmendment, current: VerifiedAmendment | undefined): boolean {
  if (current === undefined || candidate.content.number !== current.content.number) {
    return candidate.content.number > (current?.content.number ?? 0)
  }
  return candidate.signed > current.signed
}

/**
 * Applies an amendment to a deployment.
 *
 * @param deployment - as signed by the coordinator
 * @throws {DeployError} count-refused - the definition does not allow the change
 */
export function amendDeployment(deployment: Deployment, verified: VerifiedAmendment): Deployment {
  const { change } = verified.content
  if (change.type === 'end') return { ...deployment, isTerminating: true, amendment: verified }
  const { drained, isPaused = deployment.isPaused, leaving: evacuatingClouds, destination: preferredCloud } = change
  const migration = evacuatingClouds === undefined ? {} : { evacuatingClouds, preferredCloud }
  const machines = machinesAfterAmendment(deployment, verified.content)
  return { ...deployment, machines, drained, isPaused, ...migration, amendment: verified }
}

/** Number of the amendment in effect, or 0 if there is none. */
export function amendmentNumberOf({ amendment }: Deployment): number {
  return amendment?.content.number ?? 0
}
