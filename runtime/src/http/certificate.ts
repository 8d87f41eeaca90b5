import { createHash, generateKeyPairSync, sign, X509Certificate } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'

/** A certificate and its private key, both in PEM format. */
export interface KeyAndCertificate {
  readonly cert: string
  readonly key: Secret
}

/** ASN.1 tags. `version` and `extensions` are the context tags of a certificate's fields. */
const TAG = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
} as const

/** Object identifiers in DER, as hex. */
const OID = {
  ecdsaWithSha256: '2a8648ce3d040302',
  commonName: '550403',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
} as const

/**
 * Creates a P-256 key and a self-signed certificate for a TLS server or client. Peers trust it by its fingerprint, so it
 * names no host and never expires, and a wrong clock cannot invalidate it.
 *
 * @see https://www.rfc-editor.org/rfc/rfc5280#section-4.1
 */
export function createSelfSignedCertificate(commonName: string): KeyAndCertificate {
  return createCertificate(commonName)
}

/**
 * Replaces a key. The former one signs the new certificate, so a client that has pinned it can follow.
 *
 * @param pem - the key and its chain of certificates, newest first
 * @returns the same for the new key
 */
export function replaceCertificate(pem: Secret): Secret {
  const chain = splitCertificates(pem.reveal())
  const name = new X509Certificate(pem.reveal()).subject.replace(/^CN=/, '')
  // TLS libraries link a chain by its names, so each needs its own.
  const { key, cert } = createCertificate(name.replace(/( \d+)?$/, ` ${chain.length + 1}`), { name, key: pem })
  return new Secret([key.reveal(), cert, ...chain].join(''))
}

/** The certificates in a PEM text, in their order. */
export function splitCertificates(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n/g) ?? []
}

/** Whether a chain in DER, newest first, starts with the pinned key or with a successor that it has signed. */
export function leadsToPin(chain: readonly Uint8Array[], pin: string): boolean {
  const end = chain.findIndex((certificate) => certificatePin(certificate) === pin)
  const links = chain.slice(0, end + 1).map((certificate) => new X509Certificate(certificate))
  return end >= 0 && links.slice(1).every((signer, index) => links[index]?.verify(signer.publicKey))
}

function createCertificate(commonName: string, issuer?: { readonly name: string; readonly key: Secret }) {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const spki = publicKey.export({ type: 'spki', format: 'der' })
  const algorithm = sequence(oid('ecdsaWithSha256'))
  const nameOf = (text: string) =>
    sequence(der(TAG.set, sequence(oid('commonName'), der(TAG.utf8String, Buffer.from(text)))))
  const usage = sequence(oid('extendedKeyUsage'), der(TAG.octetString, sequence(oid('serverAuth'), oid('clientAuth'))))
  const body = sequence(
    der(TAG.version, der(TAG.integer, Buffer.of(2))),
    // The leading 1 keeps the serial number positive and minimally encoded.
    der(TAG.integer, Buffer.of(1), createHash('sha256').update(spki).digest().subarray(0, 15)),
    algorithm,
    nameOf(issuer?.name ?? commonName),
    sequence(der(TAG.utcTime, Buffer.from('700101000000Z')), der(TAG.generalizedTime, Buffer.from('99991231235959Z'))),
    nameOf(commonName),
    spki,
    der(TAG.extensions, sequence(usage)),
  )
  const signature = der(TAG.bitString, Buffer.of(0), sign('sha256', body, issuer?.key.reveal() ?? privateKey))
  return {
    cert: new X509Certificate(sequence(body, algorithm, signature)).toString(),
    key: new Secret(privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()),
  }
}

/** Returns the pin of a certificate in PEM or DER: the SHA-256 of its public key (SPKI), in base64url. */
export function certificatePin(certificate: string | Uint8Array): string {
  const spki = new X509Certificate(certificate).publicKey.export({ type: 'spki', format: 'der' })
  return createHash('sha256').update(spki).digest('base64url')
}

function sequence(...items: readonly Uint8Array[]): Buffer {
  return der(TAG.sequence, ...items)
}

function oid(name: keyof typeof OID): Buffer {
  return der(TAG.oid, Buffer.from(OID[name], 'hex'))
}

/** Encodes one value of less than 64 KiB. */
function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  const size = content.length
  const longForm = size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff]
  return Buffer.concat([Buffer.of(tag, ...(size < 0x80 ? [size] : longForm)), content])
}
