import { machinesAfter } from '@muster/clusters/operations/replacements.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Amendment } from '@muster/protocol/wire/cluster-orders.ts'
import type { Deployment } from './open-deployment.ts'

/** An amendment, as the agent keeps it and passes it on. */
export interface HeldAmendment {
  readonly amendment: Amendment
  /** Signing key of the owner's client. Whether it may say this is for the caller to decide. */
  readonly by: string
  /** As it came, base64url. */
  readonly signed: string
}

/** Reads an amendment and checks its signature. @throws {OrderError} forged, protocol; {PairingError} protocol */
export function openAmendment(signed: string): HeldAmendment {
  const { by, value } = readStatement('amendment', Amendment, decodeBase64url(signed))
  return { amendment: value, by, signed }
}

/** Of two amendments of one revision, all agents follow the same one. */
export function isNewer(one: HeldAmendment, other: HeldAmendment | undefined): boolean {
  if (other === undefined || one.amendment.number !== other.amendment.number) {
    return one.amendment.number > (other?.amendment.number ?? 0)
  }
  return one.signed > other.signed
}

/**
 * The deployment as its owner has changed it.
 *
 * @param deployment - as the coordinator has signed it
 * @throws {DeployError} count-refused - its definition does not allow it
 */
export function amendDeployment(deployment: Deployment, held: HeldAmendment): Deployment {
  const { change } = held.amendment
  if (change.type === 'end') return { ...deployment, isEnding: true, amendment: held }
  const { drained, isPaused = deployment.isPaused, leaving, destination } = change
  const course = leaving === undefined ? {} : { leaving, destination }
  const machines = machinesAfter(deployment, held.amendment)
  return { ...deployment, machines, drained, isPaused, ...course, amendment: held }
}
