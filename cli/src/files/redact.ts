import { stripVTControlCharacters } from 'node:util'
import { SECRET_NAME_HINT } from '@muster/protocol/secret-names.ts'
import { mayBeSecretVariable } from '@muster/runtime/workstation/credential-patterns.ts'

const MASK = '[hidden]'
/** Shorter values of variables would also match ordinary text. */
const MIN_SECRET_CHARS = 6

/** What each pattern matches is masked, except for its first group. */
const PATTERNS = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY[\s\S]*?(?:PRIVATE KEY(?: BLOCK)?-----|$)/g,
  new RegExp(
    `((?:${SECRET_NAME_HINT})(?:[_\\d]\\w{0,30})?\\\\?["']?[ \\t]{0,40}[:=] ?)(?:"(?:[^"\\\\\\n]|\\\\.)*"|.+)`,
    'gi',
  ),
  new RegExp(`(--[\\w-]{0,30}(?:${SECRET_NAME_HINT}) |Bearer )\\S+`, 'gi'),
  /(:\/\/)[^\s/]{1,500}(?=@)/g,
  /(:\/\/[^\s?"]{1,500}\?)[^\s"]+/g,
  /()\bA[KS]IA[A-Z0-9]{16}\b/g,
  // Commands that take a password, as `set -x` prints them.
  /(\b(?:curl\b.{0,500}? (?:-u|--user)|(?:mysql|mariadb|sshpass|login\b).{0,500}? -p) ?).+/g,
  /(\+ echo '?[\w.-]{1,32}:)\S.*/g,
  // A password's hash; see crypt(5).
  /()\$(?:[156y]|2[aby])\$\S+/g,
  // A webhook's path is its secret.
  /((?::\/\/hooks\.[\w.]{1,100}|\/(?:web)?hooks)\/)[^\s"]+/g,
  // cloud-init prints the passwords that it has generated.
  /('random' passwords\s+)(?:.*\S:\S+\s*\n)+/g,
]
const LONG_TOKEN = /[\w+/-]{32,}={0,2}/g

/** Whether a string seems generated, unlike a path, a name or a UUID. */
function isGenerated(token: string): boolean {
  const count = (pattern: RegExp) => token.match(pattern)?.length ?? 0
  const isMixed = Math.min(count(/[a-z]/g), count(/[A-Z]/g)) >= token.length / 5
  return isMixed || /[A-Za-z0-9]{28}/.test(token) || (/\d/.test(token) && count(/[a-z][A-Z]/g) >= 3)
}

/**
 * Masks what looks like a secret, in text that other programs have written. Muster's own logs have none to begin with.
 *
 * @param variables - the environment, whose secret values are masked wherever they appear
 */
export function redact(text: string, variables: Readonly<Record<string, string | undefined>>): string {
  let result = stripVTControlCharacters(text)
  for (const [name, value = ''] of Object.entries(variables))
    if (value.length >= MIN_SECRET_CHARS && mayBeSecretVariable(name, value)) result = result.replaceAll(value, MASK)
  for (const pattern of PATTERNS) result = result.replaceAll(pattern, `$1${MASK}`)
  return result.replaceAll(LONG_TOKEN, (token) => (isGenerated(token) ? MASK : token))
}
