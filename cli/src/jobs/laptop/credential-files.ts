import { join } from 'node:path'
import { absolutePath } from '@muster/clouds/drivers/settings/client-files.ts'
import { findPrivateValues } from '@muster/contexts/market/private-values.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { CliDeps } from '../../deps.ts'
import { listSecretFiles } from '../../files/secret-files.ts'
import { loadUpState } from '../../files/up-state.ts'
import { foldPath, matchLocations, pathsIn, readStart } from './inspect-file.ts'

/** Recognizes the credentials of this computer. */
export interface CredentialFinder {
  /** Whether credentials are kept at this real path, which need not exist. */
  isLocation(real: string): boolean
  /** Whether the start of a file shows a credential, or equals a known one. */
  isContent(text: string): boolean
}

/** Where clients keep credentials, relative to a home. */
const FOLDERS = [
  ...['.ssh', '.gnupg', '.aws', '.azure', '.one', '.cmk', '.kube', '.docker', '.globus', '.oidc-agent'],
  ...['muster', 'openstack', 'incus', 'lxc', 'gcloud', 'gh', 'rclone', 'oidc-agent'].map((name) => `.config/${name}`),
  ...['Library/Application Support/openstack', 'Library/Application Support/incus', 'snap/lxd/common/config'],
]

/** Variables that name a file or a folder with credentials. */
const VARIABLES = [
  ...['MUSTER_CLIENT_KEY_FILE', 'OS_CLIENT_CONFIG_FILE', 'OS_CLIENT_SECURE_FILE', 'OS_KEY', 'ONE_AUTH'],
  ...['AWS_SHARED_CREDENTIALS_FILE', 'AWS_CONFIG_FILE', 'AWS_WEB_IDENTITY_TOKEN_FILE', 'CLOUDSTACK_CONFIG'],
  ...['INCUS_CONF', 'LXD_CONF', 'RESTIC_PASSWORD_FILE', 'X509_USER_PROXY', 'BEARER_TOKEN_FILE', 'KUBECONFIG'],
]

const NAMES = [
  // With any prefix and suffix, for a browser's second download and an editor's backup.
  /(^|[.#])(clouds|secure)( ?\(\d+\))?\.(ya?ml|json)/,
  /openrc|^keystonerc|cloudstack\.ini|^one_auth|^join\.conf|^user-data(\.sh|\.gz)?$/,
  /^id_(rsa|dsa|ecdsa|ed25519)(?!.*\.pub$)|^x509up_|^krb5cc_/,
  /^\.(env(?!.*\.(example|sample|template)$)(\..*)?|envrc|netrc|pgpass|pypirc|npmrc|s3cfg|git-credentials)$/,
  /\.(token|secret|p12|pfx|ppk|keytab)$/,
  /(^|[._-])(credentials?|secrets?|password|passphrase|token|(api|access|secret)[_-]?keys?)(\.(txt|json|ya?ml|ini))?$/,
  /^key\.txt$/,
]

const SECRET_VARIABLE = String.raw`(OS|AWS|EC2|CLOUDSTACK|RESTIC)_\w{0,30}(PASSWORD|SECRET|TOKEN|_KEY)`

/** The ways to set such a variable to a literal value. */
const ASSIGNMENTS = [
  // sh and cmd.
  new RegExp(String.raw`\b${SECRET_VARIABLE}=["']?[^\s"'$]`),
  // csh, fish and setx.
  new RegExp(
    String.raw`(\b(setenv|setx)|(^|;)[ \t]*set|\bset(?= -))([ \t]+-[\w-]+){0,4}[ \t]+["']?${SECRET_VARIABLE}["']?[ \t]+(=[ \t]*)?["']?[^\s"'$(=\x60]`,
    'im',
  ),
  // PowerShell, and os.environ in Python.
  new RegExp(String.raw`(env:|environ\[["'])${SECRET_VARIABLE}["'\]}]{0,2}[ \t]*(=|-Value)[ \t]*["'][^\s"'$]`, 'i'),
  new RegExp(String.raw`SetEnvironmentVariable\(["']${SECRET_VARIABLE}["'],[ \t]*["'][^\s"'$]`, 'i'),
]

/** A file is a credential if it matches all patterns of one entry. */
const CONTENTS: readonly (readonly RegExp[])[] = [
  // Muster's tokens, client keys, webhook secrets, and the section with a join token.
  [/\b(ms[a-z]_[\w-]{43}(?![\w-])|mck_acc_\w{26}|whsec_[\w+/]{24})/],
  [/\[muster\]/, /\btoken[ \t]*[=:][ \t]*"?[\w.~-]{16}/],
  [/-----BEGIN [A-Z0-9 ]{0,20}PRIVATE KEY|AGE-SECRET-KEY-1[0-9A-Z]{58}/],
  // OpenStack's clouds.yaml or secure.yaml, and the variables of all clouds.
  [/(^|["'{])clouds["']?[ \t]*:/m, /\bauth["']?[ \t]*:/, /(password|secret|token)["']?[ \t]*:/],
  [/application[_-]credential[_-]secret["']?[ \t]*[:=][ \t]*["']?[\w-]{8,}["',]*\r?$/m],
  ...ASSIGNMENTS.map((pattern) => [pattern]),
  // Profiles of AWS and CloudStack, and the key files of AWS's console and CLI.
  [/^[ \t]*(aws_secret_access_key|aws_session_token|secret_?key)[ \t]*[=:][ \t]*["']?[\w+/=-]+["']?[ \t]*\r?$/im],
  [/^\[[^\]\n]+\]/m, /^[ \t]*(endpoint|url)[ \t]*[=:]/m, /^[ \t]*(secret|password)[ \t]*[=:][ \t]*\S/m],
  [/\bA[KS]IA[0-9A-Z]{16}\b/, /secret/i],
  // An OpenID Connect token, and tokens of GitHub and GitLab.
  [/^eyJ[\w-]{10,}\.eyJ[\w-]{10,}\.[\w-]{20}/m],
  [/\b(gh[pousr]_[A-Za-z0-9]{36}|github_pat_\w{40}|glpat-[\w-]{20})/],
]

/** Whether a relative path has the usual name of a credential, or of a folder with credentials. */
export function hasCredentialName(path: string, isFolder: boolean): boolean {
  const folded = `/${foldPath(path)}`
  const name = folded.slice(folded.lastIndexOf('/') + 1)
  if (FOLDERS.some((folder) => `${folded}/`.includes(`/${folder.toLowerCase()}/`))) return true
  return isFolder ? /^\.?(secrets|credentials)$/.test(name) : NAMES.some((pattern) => pattern.test(name))
}

/** Collects where this computer keeps credentials: by convention, by its variables, and by earlier commands. */
export async function openCredentialFinder(deps: CliDeps): Promise<CredentialFinder> {
  const { home, workingFolder: folder, variables, configFolder, stateFolder } = deps.environment
  const locations = [
    ...[configFolder, stateFolder, '/etc/openstack', '/etc/muster'],
    ...['openstack', 'incus'].map((name) => join(configFolder, '..', name)),
    ...[...FOLDERS, '.cloudstack.ini'].map((name) => join(home, name)),
    ...VARIABLES.flatMap((name) => variables[name] || []),
    ...Object.values((await loadUpState(deps)).clouds).flatMap(({ credentials, overrides }) =>
      [credentials, overrides['credentials'], overrides['secure_file']].flatMap((path) => path || []),
    ),
    ...(await listSecretFiles(deps)),
  ].map((path) => absolutePath(path, { home, folder }))
  // An entry of such a folder may be a link into the project.
  const paths = [...locations, ...locations.flatMap(pathsIn).filter((path) => !path.endsWith('.pub'))]
  const known = new Set(paths.map((path) => readStart(path).trim()).filter((text) => text !== ''))
  return {
    isLocation: matchLocations(paths),
    isContent: (text) =>
      known.has(text.trim()) ||
      CONTENTS.some((all) => all.every((pattern) => pattern.test(text))) ||
      isContextWithSecret(text),
  }
}

/** Applies the check that precedes publishing a context. */
function isContextWithSecret(text: string): boolean {
  if (!/^(#cloud-config|\[(amiconfig|cernvm)\])/m.test(text)) return false
  return findPrivateValues(text, decodeContext(text)).some(({ kind }) => kind === 'secret')
}
