import { type Static, Type } from 'typebox'
import { AccountId } from './accounts.ts'
import { DisplayName, Timestamp } from './common.ts'

/** Raw 32-byte Ed25519 public key, base64url. */
export const SigningKey = Type.String({ pattern: '^[A-Za-z0-9_-]{43}$', description: '32 bytes as base64url' })

/** Public key of the age format (`age1…`), to which messages are sealed. */
export const SealingKey = Type.String({ pattern: '^age1[02-9ac-hj-np-z]{58}$', description: 'a public key of age' })

/** Public keys of one party: a browser, a command line or a machine. */
export const PartyKeys = Type.Object({ signing: SigningKey, sealing: SealingKey })
export type PartyKeys = Static<typeof PartyKeys>

/** A browser or command line whose orders the machines of an account obey. */
export const Client = Type.Object({
  ...PartyKeys.properties,
  /** For people, for example "Firefox on laptop". */
  name: DisplayName,
  addedAt: Timestamp,
})
export type Client = Static<typeof Client>

export const MAX_CLIENTS = 50

/**
 * The clients of an account. Machines and clients take a higher version than they have, if a client that they know has
 * signed it. So the coordinator, which hands it out, can withhold a version, but not make one.
 */
export const Keyring = Type.Object({
  accountId: AccountId,
  /** 0 for the list of a client that the others do not know yet: it is handed to machines by PIN only. */
  version: Type.Integer({ minimum: 0 }),
  clients: Type.Array(Client, { minItems: 1, maxItems: MAX_CLIENTS }),
})
export type Keyring = Static<typeof Keyring>

/** A signed statement on the wire, base64url; see `orders/statement.ts`. */
export const StatementText = Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 40_000, description: 'base64url' })

/** Versions that the coordinator keeps and hands out at once; who has an older one gets these. */
export const MAX_KEYRING_VERSIONS = 20

/** `GET /keyring?after=VERSION&for=KEY`. */
export const StoredKeyring = Type.Object({
  /** Of the newest version; 0 while the account has none. */
  version: Type.Integer({ minimum: 0 }),
  /** Signed `Keyring`s above `after`, oldest first: each may be signed by a client that the one before has brought. */
  statements: Type.Array(StatementText, { maxItems: MAX_KEYRING_VERSIONS }),
  /** For the client whose signing key was given, if one was left for it: a sealed `Welcome`. */
  welcome: Type.Optional(StatementText),
})
export type StoredKeyring = Static<typeof StoredKeyring>

export const KeyringQuery = Type.Object({
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
  for: Type.Optional(SigningKey),
})

/**
 * Version that a signed list takes the place of. Versions are left out after the coordinator was restored from a backup: a client goes
 * on above the newest one that it has seen, since machines and agents may have that, too.
 */
export const BaseVersion = Type.Integer({ minimum: 0 })

/** `PUT /keyring`: it must be based on the stored one (409 `keyring-changed`). */
export const KeyringChange = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** Version on which it is based, if that is not the one below. */
  after: Type.Optional(BaseVersion),
  statement: StatementText,
  /** For a client that was added; kept for a day. */
  welcome: Type.Optional(Type.Object({ for: SigningKey, body: StatementText })),
})
export type KeyringChange = Static<typeof KeyringChange>

/**
 * Message of a known client to the one that it has added, sealed to it. The secret was in the link that the new one
 * showed, which no server sees: so the new one knows who answers, and believes this keyring.
 */
export const Welcome = Type.Object({ secret: Type.String({ maxLength: 100 }), keyring: Keyring })
export type Welcome = Static<typeof Welcome>

/** Which keys a machine has, signed by the client that learned them when it paired the machine. */
export const MachineKeys = Type.Object({
  accountId: AccountId,
  machineId: Type.String({ pattern: '^mch_[0-9a-hjkmnp-tv-z]{26}$', description: 'an id that starts with mch_' }),
  ...PartyKeys.properties,
})
export type MachineKeys = Static<typeof MachineKeys>

/** `PUT /machines/{id}/keys`: a signed `MachineKeys`, which other clients of the account read from the machine. */
export const MachineKeysChange = Type.Object({ statement: StatementText })
export type MachineKeysChange = Static<typeof MachineKeysChange>
