import { suggest } from './suggest.ts'

/**
 * Keys whose values are masked in diagnostics: those marked secret in plugin schemas, and those of unsupported legacy
 * plugins.
 */
export const SECRET_KEYS: ReadonlySet<string> = new Set([
  'users',
  'entitlement_key',
  'contextualization_key',
  'x509-cert',
  'eos-x509-cert',
  'eos_x509_cert',
  'password',
  'rap-password',
  'condor_secret',
  'munge_key',
  'secret',
  'tsigkey',
  'key',
  'token',
  'join-token',
  'ec2_aws_secret_access_key',
])

const MASK = '••••••'

/** Masks the value in a line if its key is secret or a misspelling of a secret key. */
export function maskSecretLine(line: string): string {
  const separator = line.search(/[:=]/)
  if (separator === -1) return line
  const key = line.slice(0, separator).trim().toLowerCase()
  return suggest(key, SECRET_KEYS) !== undefined ? `${line.slice(0, separator + 1)}${MASK}` : line
}
