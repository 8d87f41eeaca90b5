import { decodeBase64url, encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { SignedDefinition } from './definition.ts'
import { createIdentity, signedBytes, verifySignature } from './identity.ts'
import type { AdmissionProof, Membership, PeerId } from './membership.ts'
import { peerIdOf, publicKeyOf } from './peer-id.ts'
import { refusal } from './refusals.ts'

/*
 * The coordinator cannot admit a machine on its own. For a machine that is joined by hand, the owner's client generates
 * a key, lists it with the slot in the signed definition, and puts its private half into the `[muster]` section. The
 * machine signs its PeerId with that key, and the coordinator's certificate carries this proof to every member.
 */

const PURPOSE = 'muster-admission-1'

/** The parts of a membership that its admission covers. */
export type Admitted = Pick<Membership, 'cluster' | 'peer' | 'slot' | 'issuer' | 'admission'>

/** Binds a machine's PeerId to its admission. @param key - the private half: 32 bytes as base64url */
export function proveAdmission(key: Secret, cluster: string, peer: PeerId): AdmissionProof {
  const signer = createIdentity(decodeBase64url(key.reveal()))
  const signature = signer.sign(signedBytes(PURPOSE, cluster, peer))
  return { key: encodeBase64url(publicKeyOf(signer.peer)), signature: encodeBase64url(signature) }
}

/** Verifies the signature of a proof, if there is one. @throws {MeshError} bad-certificate */
export function verifyAdmission({ cluster, peer, admission }: Admitted): void {
  if (admission === undefined) return
  const [key, signature] = [Buffer.from(admission.key, 'base64url'), Buffer.from(admission.signature, 'base64url')]
  if (!verifySignature(peerIdOf(key), signature, signedBytes(PURPOSE, cluster, peer))) {
    throw refusal('not-admitted', 'The proof of admission was not made for this machine')
  }
}

/**
 * Checks that the owner's definition lists the key and slot of a member that the coordinator admits.
 *
 * @throws {MeshError} bad-certificate
 */
export function checkAdmission({ issuer, slot, admission }: Admitted, definition: SignedDefinition): void {
  if (issuer !== definition.coordinator) return
  const isListed = definition.admissions.some(
    (listed) =>
      listed.key === admission?.key &&
      listed.service === slot.service &&
      listed.cloud === slot.cloud &&
      listed.slot === slot.slot &&
      listed.generation === slot.generation,
  )
  if (!isListed) throw refusal('not-admitted', "The owner's signed definition does not admit this machine")
}
