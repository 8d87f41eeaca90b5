import { Type } from 'typebox'
import { storedFormat } from '../stored/stored-format.ts'
import type { Keyring } from '../wire/accounts/keyring.ts'
import { keyringFingerprint } from './keyring.ts'

/** One version of an account's keyring, which a person carries from her client to a cloud agent's host. */
export interface KeyringPin {
  readonly accountId: string
  readonly version: number
  readonly fingerprint: string
}

const FORMAT = /^(acc_[0-9a-z]{26})\.([1-9]\d{0,8})\.([\w-]{43})$/

/** Formats the pin of a keyring: `ACCOUNT.VERSION.FINGERPRINT`. */
export function formatKeyringPin(keyring: Keyring): string {
  return `${keyring.accountId}.${keyring.version}.${keyringFingerprint(keyring)}`
}

/** The inverse of `formatKeyringPin`. Undefined if the text is not a pin. */
export function parseKeyringPin(text: string): KeyringPin | undefined {
  const [, accountId, version, fingerprint] = FORMAT.exec(text) ?? []
  if (accountId === undefined || fingerprint === undefined) return undefined
  return { accountId, version: Number(version), fingerprint }
}

/**
 * Appends the owner's pin to the coordinator's enrollment token, so that the agent learns her keys from her, and she still
 * has only one text to copy.
 */
export function joinEnrollmentToken(token: string, keyring: Keyring): string {
  return `${token}.${formatKeyringPin(keyring)}`
}

/** The inverse of `joinEnrollmentToken`. `pin` is not validated, and is undefined if there is none. */
export function splitEnrollmentToken(text: string): { readonly token: string; readonly pin: string | undefined } {
  const [token = '', ...rest] = text.split('.')
  return { token, pin: rest.length === 0 ? undefined : rest.join('.') }
}

/** The file in which a cloud agent keeps its pins. */
export const KEYRING_PINS_FORMAT = storedFormat(
  'cloud-agent/keyring-pins',
  Type.Array(Type.Object({ accountId: Type.String(), version: Type.Integer(), fingerprint: Type.String() })),
  {
    recovery: 'Restore it from a backup, or move it out of the folder and run "muster-cloud-agent trust" again.',
  },
)
