import { X509Certificate } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'
import { readConfigText } from '@muster/runtime/config/config.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import { credentialName, gatewayInName } from '../../cloud/gateway-names.ts'
import {
  type AgentCredential,
  GATEWAY_CREDENTIALS_FOLDER,
  type InfrastructureResource,
  type InfrastructureSpec,
} from '../../cloud/infrastructure.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { certificatesIn } from '../settings/client-files.ts'
import type { IncusClient, IncusServer } from './incus-client.ts'
import { readClientCertificate } from './incus-cloud.ts'
import type { IncusSettings } from './incus-settings.ts'
import { isAdministrator } from './survey.ts'

/** The kind of resource of an entry in the server's trust store. */
export const CERTIFICATE = 'client certificate'

const Certificates = Type.Array(
  Type.Object({
    name: Type.String(),
    fingerprint: Type.String(),
    projects: Type.Optional(Type.Union([Type.Array(Type.String()), Type.Null()])),
  }),
)

/** Lists the certificates that were added for the gateways of a project. Only an administrator can have added any. */
export async function listAgentCertificates(
  client: IncusClient,
  project: string,
  signal: AbortSignal,
): Promise<readonly InfrastructureResource[]> {
  if (!isAdministrator(await client.server(signal))) return []
  const rows = await client.call({ path: '/certificates', query: { recursion: '1' } }, signal)
  return decodeResponse(Certificates, rows, 'the server').flatMap(({ name, fingerprint, projects }) => {
    const gateway = gatewayInName(name)
    return gateway !== undefined && projects?.includes(project)
      ? { kind: CERTIFICATE, id: fingerprint, name, gateway }
      : []
  })
}

/**
 * Adds a new certificate for the project to the server's trust store. A client
 * that may not do so hands on its own.
 *
 * @throws {CloudError} denied - that needs the user's consent, or there is no certificate to hand on
 */
export async function issueAgentCredential(
  client: IncusClient,
  settings: IncusSettings,
  spec: InfrastructureSpec,
  signal: AbortSignal,
): Promise<AgentCredential> {
  const server = await client.server(signal)
  if (!isAdministrator(server)) {
    const own = spec.mayCopyCredential ? await readClientCertificate(settings) : undefined
    if (own !== undefined) return await credentialOf(own.key, server, settings)
    throw new CloudError('denied', "This client may not add certificates to the server's trust store", {
      hint: "Agree to copying your own certificate to the gateway, or use an administrator's.",
    })
  }
  const listOwn = async (until: AbortSignal) =>
    (await listAgentCertificates(client, settings.project, until)).filter(({ gateway }) => gateway === spec.gateway)
  const name = credentialName(spec.gateway, await listOwn(signal))
  const { cert, key } = createSelfSignedCertificate(name)
  const encoded = new X509Certificate(cert).raw.toString('base64')
  const body = { type: 'client', name, certificate: encoded, restricted: true, projects: [settings.project] }
  await client.run({ method: 'POST', path: '/certificates', body, isRepeatable: false }, signal)
  return {
    ...(await credentialOf(`${cert}\n${key.reveal()}`, server, settings)),
    async revokeEarlier(later) {
      for (const { id } of (await listOwn(later)).filter((one) => one.name !== name))
        await client.run({ method: 'DELETE', path: `/certificates/${id}` }, later)
    },
  }
}

/** The agent verifies the server as this computer does. Without a certificate authority, it pins the certificate. */
async function credentialOf(pem: string, server: IncusServer, settings: IncusSettings): Promise<AgentCredential> {
  const files = { 'client.pem': new Secret(pem) }
  const credentials = `${GATEWAY_CREDENTIALS_FOLDER}/client.pem`
  const { certificates, endpoint } = settings
  const fingerprint =
    settings.fingerprint ??
    (endpoint.socketPath === undefined ? undefined : server.environment?.certificate_fingerprint)
  if (fingerprint !== undefined) return { files, settings: { credentials, fingerprint } }
  if (certificates === undefined) return { files, settings: { credentials } }
  return {
    files: { ...files, 'ca.pem': new Secret(certificatesIn(await readConfigText(certificates))) },
    settings: { credentials, certificates: `${GATEWAY_CREDENTIALS_FOLDER}/ca.pem` },
  }
}
