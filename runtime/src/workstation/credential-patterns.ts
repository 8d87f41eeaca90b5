import { mayBeSecretName, SECRET_NAME } from '@muster/protocol/secret-names.ts'
import { foldPath } from './inspect-file.ts'

/* What looks like a credential, for everything that leaves a user's computer: jobs, shared folders and variables. */

/** Where clients keep credentials, relative to a home. */
export const CREDENTIAL_FOLDERS = [
  ...['.ssh', '.gnupg', '.aws', '.azure', '.one', '.cmk', '.kube', '.docker', '.globus', '.oidc-agent'],
  ...['muster', 'openstack', 'incus', 'lxc', 'gcloud', 'gh', 'rclone', 'oidc-agent'].map((name) => `.config/${name}`),
  ...['Library/Application Support/openstack', 'Library/Application Support/incus', 'snap/lxd/common/config'],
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

/** Whether a variable's name or value shows that it is a secret. */
export function isSecretVariable(name: string, value = ''): boolean {
  const isSecretName = new RegExp(`(^|_)${SECRET_NAME}$`, 'i').test(name)
  return isSecretName || /:\/\/[^/\s:@]*:[^/\s@]+@/.test(value) || hasCredentialContent(value)
}

/** Like `isSecretVariable`, but any doubt counts. It is for values that the user has not chosen to send. */
export function mayBeSecretVariable(name: string, value: string): boolean {
  return isSecretVariable(name, value) || mayBeSecretName(name)
}

/** Whether a relative path has the usual name of a credential, or of a folder with credentials. */
export function hasCredentialName(path: string, isFolder: boolean): boolean {
  const folded = `/${foldPath(path)}`
  const name = folded.slice(folded.lastIndexOf('/') + 1)
  if (CREDENTIAL_FOLDERS.some((folder) => `${folded}/`.includes(`/${folder.toLowerCase()}/`))) return true
  return isFolder ? /^\.?(secrets|credentials)$/.test(name) : NAMES.some((pattern) => pattern.test(name))
}

/** Whether the start of a file shows a credential. */
export function hasCredentialContent(text: string): boolean {
  // UTF-16 without a byte order mark, as PowerShell's >> appends it, has a NUL beside each ASCII character.
  const narrow = text.replaceAll(/\0?(?:[\t-~]\0){8,}[\t-~]?/g, (run) => run.replaceAll('\0', ''))
  return CONTENTS.some((all) => all.every((pattern) => pattern.test(narrow)))
}
