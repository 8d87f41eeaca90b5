import { digestText } from '@muster/contexts/context/digest.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { decodeToken, mayDeploy, type SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { DeploymentClaims } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { parseSignedDocument } from '../definition/signed-document.ts'
import { volumeNamesOf } from '../definition/volumes.ts'
import { definedCloudsOf } from './sign-revision.ts'

/*
 * Cloud agents, clients and the coordinator all verify a deployment in the same way: first the definition, with
 * `verifyDefinition`, and then everything that depends on it, with the functions here.
 */

/** A deployment whose signature has been verified. */
export interface SignedDeployment extends DeploymentClaims {
  /** Signing key of the client. */
  readonly by: string
  /** The statement as base64url. */
  readonly token: string
}

/** Checks the full definition against its signed hash, and parses it. @throws {OrderError} forged, protocol, unknown-client */
export function verifyDocument(signed: SignedDefinition, document: string): ClusterDefinition {
  if (digestText(document) !== signed.document) throw altered('The definition')
  const definition = parseSignedDocument(document)
  if (definition === undefined) {
    throw new OrderError('protocol', 'The definition is in a format that this version does not support', {
      hint: 'Update the agent or the client, whichever is older.',
    })
  }
  // The limits on co-administrators apply to the signed list of agents, so the document must not have a different one.
  if (!isSameJson(definedCloudsOf(definition), signed.clouds)) throw altered('The list of cloud agents')
  const { keyring, access } = signed.authority
  const isGranted = (name: string) => access?.volumes?.includes(name) === true
  const isByAdministrator = !knowsClient(keyring, signed.by) && mayDeploy(signed.authority, signed.by)
  if (isByAdministrator && !volumeNamesOf(signed.name, definition).every(isGranted)) {
    throw new OrderError('unknown-client', 'Only the owner of a cluster can add a volume', {
      hint: 'Ask the owner to deploy this change.',
    })
  }
  return definition
}

/**
 * Verifies that an authorized client signed a deployment of this definition.
 *
 * @throws {OrderError} forged, unknown-client, protocol
 */
export function verifyDeployment(definition: SignedDefinition, token: string): SignedDeployment {
  const { by, value } = readStatement('deployment', DeploymentClaims, decodeToken(token))
  if (value.cluster !== definition.cluster) throw new OrderError('forged', 'The deployment belongs to another cluster')
  if (value.definition !== digestText(definition.token)) throw altered('The definition')
  if (!mayDeploy(definition.authority, by)) {
    throw new OrderError('unknown-client', 'It was not signed by a current client of the owner or a co-administrator')
  }
  return { ...value, by, token }
}

/** Checks the encrypted context bundle against its signed hash. @throws {OrderError} forged */
export function verifyBundle(deployment: Pick<DeploymentClaims, 'bundle'>, sealed: string | undefined): string {
  if (sealed === undefined || digestText(sealed) !== deployment.bundle) throw altered('The context bundle')
  return sealed
}

function altered(part: string): OrderError {
  return new OrderError('forged', `${part} does not match what was signed`)
}
