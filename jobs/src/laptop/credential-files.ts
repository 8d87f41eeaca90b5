import { join } from 'node:path'
import { absolutePath } from '@muster/clouds/drivers/settings/client-files.ts'
import { findPrivateValues } from '@muster/contexts/market/private-values.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { CREDENTIAL_FOLDERS, hasCredentialContent } from '@muster/runtime/workstation/credential-patterns.ts'
import { matchLocations, pathsIn, readStart } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'

/** Recognizes the credentials of this computer. */
export interface CredentialFinder {
  /** Whether credentials are kept at this real path, which need not exist. */
  isLocation(real: string): boolean
  /** Whether the start of a file shows a credential, or equals a known one. */
  isContent(text: string): boolean
}

/** Variables that name a file or a folder with credentials. */
const VARIABLES = [
  ...['MUSTER_CLIENT_KEY_FILE', 'OS_CLIENT_CONFIG_FILE', 'OS_CLIENT_SECURE_FILE', 'OS_KEY', 'ONE_AUTH'],
  ...['AWS_SHARED_CREDENTIALS_FILE', 'AWS_CONFIG_FILE', 'AWS_WEB_IDENTITY_TOKEN_FILE', 'CLOUDSTACK_CONFIG'],
  ...['INCUS_CONF', 'LXD_CONF', 'RESTIC_PASSWORD_FILE', 'X509_USER_PROXY', 'BEARER_TOKEN_FILE', 'KUBECONFIG'],
]

/** Collects where this computer keeps credentials: by convention, by its variables, and by earlier commands. */
export async function openCredentialFinder(deps: JobsDeps): Promise<CredentialFinder> {
  const { home, workingFolder: folder, variables, configFolder, stateFolder } = deps.environment
  const locations = [
    ...[configFolder, stateFolder, '/etc/openstack', '/etc/muster'],
    ...['openstack', 'incus'].map((name) => join(configFolder, '..', name)),
    ...[...CREDENTIAL_FOLDERS, '.cloudstack.ini'].map((name) => join(home, name)),
    ...VARIABLES.flatMap((name) => variables[name] || []),
    ...(await deps.listCredentialFiles()),
  ].map((path) => absolutePath(path, { home, folder }))
  // An entry of such a folder may be a link into the project.
  const paths = [...locations, ...locations.flatMap(pathsIn).filter((path) => !path.endsWith('.pub'))]
  const known = new Set(paths.map((path) => readStart(path).trim()).filter((text) => text !== ''))
  return {
    isLocation: matchLocations(paths),
    isContent: (text) => known.has(text.trim()) || hasCredentialContent(text) || isContextWithSecret(text),
  }
}

/** Applies the check that precedes publishing a context. */
function isContextWithSecret(text: string): boolean {
  if (!/^(#cloud-config|\[(amiconfig|cernvm)\])/m.test(text)) return false
  return findPrivateValues(text, decodeContext(text)).some(({ kind }) => kind === 'secret')
}
