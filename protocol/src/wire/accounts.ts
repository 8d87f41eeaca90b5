import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from './common.ts'

export const AccountId = idSchema('acc')

/** Sign-in name: 2 to 40 of lower-case letters, digits, dot, dash, underscore; starts with a letter. */
export const Login = Type.String({
  pattern: '^[a-z][a-z0-9._-]{1,39}$',
  description: '2 to 40 lower-case letters, digits, dots, dashes and underscores, starting with a letter',
})

/** 10 to 200 characters; only the length is ruled (NIST SP 800-63B). */
export const Password = Type.String({ minLength: 10, maxLength: 200 })

export const Account = Type.Object({ id: AccountId, login: Login, createdAt: Timestamp })
export type Account = Static<typeof Account>

/** `POST /accounts` (201 Session; sets the cookie) and `POST /sessions` (201 Session; sets the cookie). */
export const Credentials = Type.Object({ login: Login, password: Password })
export type Credentials = Static<typeof Credentials>

/** `GET /session`: who is asking, and with what right. 401 without one. */
export const Session = Type.Object({
  account: Account,
  /** Whether the account may see and do what is under `/administration`. */
  isOperator: Type.Boolean(),
  /** All versions of contexts and clusters, and how much the operator allows. */
  storage: Type.Object({ usedBytes: Type.Integer(), quotaBytes: Type.Integer() }),
  scopes: Type.Array(Type.String()),
  expiresAt: Timestamp,
})
export type Session = Static<typeof Session>

export const SessionId = idSchema('ses')

/** One browser that is signed in, as `GET /sessions` lists it. */
export const SessionInfo = Type.Object({
  id: SessionId,
  createdAt: Timestamp,
  /** To the minute. */
  lastUsedAt: Timestamp,
  expiresAt: Timestamp,
  /** User-Agent at sign-in: printable, at most 200 characters, perhaps empty. */
  userAgent: Type.String({ maxLength: 200 }),
  /** The session that asks. */
  isCurrent: Type.Boolean(),
})
export type SessionInfo = Static<typeof SessionInfo>

/** A password that is compared, so that its length is bounded and nothing else. */
const PresentedPassword = Type.String({ maxLength: 200 })

/** `PUT /account/password` (204): ends all other sessions. 403 `wrong-password`. */
export const PasswordChange = Type.Object({ currentPassword: PresentedPassword, newPassword: Password })
export type PasswordChange = Static<typeof PasswordChange>

/**
 * `PUT /session/confirmation` (204): it is still the owner who sits at this browser. Lasts ten minutes. 403 `wrong-password`.
 * Accounts without a password confirm it at their identity provider.
 */
export const Confirmation = Type.Object({ password: PresentedPassword })

/**
 * `DELETE /account` (204): the account and all it owns are gone. 403 `wrong-password`, and `confirmation-needed` without a
 * password, unless the session was confirmed.
 */
export const AccountDeletion = Type.Object({ password: Type.Optional(PresentedPassword) })
export type AccountDeletion = Static<typeof AccountDeletion>

/** Right of an API token; a browser session has all. */
export const Scope = Type.Union([
  Type.Literal('contexts:read'),
  Type.Literal('contexts:write'),
  Type.Literal('machines:read'),
  Type.Literal('machines:write'),
  Type.Literal('clusters:read'),
  Type.Literal('clusters:write'),
  Type.Literal('pairings:claim'),
  Type.Literal('events:read'),
  /** For operators of the coordinator; of no use to others. */
  Type.Literal('administration:read'),
  Type.Literal('administration:write'),
  Type.Literal('groups:read'),
  Type.Literal('groups:write'),
  /** To see how one signs in, and the sessions and tokens. What changes them needs a session. */
  Type.Literal('account:read'),
])
export type Scope = Static<typeof Scope>

/** What a browser session may do, and a command line that was let in. */
export const ALL_SCOPES: readonly Scope[] = Scope.anyOf.map((scope) => scope.const)

export const TokenId = idSchema('tok')

/** An API token as listed: never the token itself. */
export const ApiToken = Type.Object({
  id: TokenId,
  name: Type.String(),
  scopes: Type.Array(Scope),
  createdAt: Timestamp,
  lastUsedAt: Type.Optional(Timestamp),
  expiresAt: Timestamp,
  /** The token that asks. */
  isCurrent: Type.Boolean(),
})
export type ApiToken = Static<typeof ApiToken>

/** `POST /tokens`. */
export const NewToken = Type.Object({
  name: Type.String({ minLength: 1, maxLength: 100 }),
  scopes: Type.Array(Scope, { minItems: 1, maxItems: 20, uniqueItems: true }),
  expiresInDays: Type.Integer({ minimum: 1, maximum: 366, default: 90 }),
})
export type NewToken = Static<typeof NewToken>

/** Answer to `POST /tokens`: the only time that the token (`mst_…`) is shown. */
export const IssuedToken = Type.Object({ token: Type.String(), info: ApiToken })
export type IssuedToken = Static<typeof IssuedToken>

/** `POST /device-authorizations` (no sign-in, 201): begins the sign-in of a command line, a browser or a command (RFC 8628). */
export const DeviceAuthorization = Type.Object({
  deviceCode: Type.String(),
  /** 8 letters as a PIN, shown XXXX-XXXX. */
  userCode: Type.String(),
  verificationUri: Type.String(),
  expiresAt: Timestamp,
  intervalSeconds: Type.Integer(),
})
export type DeviceAuthorization = Static<typeof DeviceAuthorization>

/**
 * What is signed in: a command line gets a token, a browser a session. One `command` that changes who gets into the account
 * gets a session that is confirmed already: only somebody who has just confirmed that it is still her can approve it.
 */
export const DeviceKind = Type.Union([Type.Literal('program'), Type.Literal('browser'), Type.Literal('command')])
export type DeviceKind = Static<typeof DeviceKind>

/** Body of `POST /device-authorizations`: how the device calls itself to the person who approves. */
export const NewDeviceAuthorization = Type.Object({
  kind: Type.Optional(DeviceKind),
  clientName: Type.String({
    minLength: 1,
    maxLength: 100,
    pattern: '^[^\\u0000-\\u001f\\u007f]*$',
    description: 'text without control characters',
    default: 'muster',
  }),
})

/** `GET /device-authorizations/{userCode}` by a signed-in browser: who asks, to be shown before approving. */
export const PendingDevice = Type.Object({
  kind: DeviceKind,
  clientName: Type.String(),
  /** Address from which it asked, as the coordinator saw it. */
  requestedFrom: Type.String(),
  expiresAt: Timestamp,
})
export type PendingDevice = Static<typeof PendingDevice>

/** `POST /device-authorizations/approve` by a signed-in browser: 204. 403 `confirmation-needed` for a `command`. */
export const DeviceApproval = Type.Object({ userCode: Type.String({ maxLength: 40 }) })

/**
 * `POST /device-authorizations/token` {deviceCode}: 200 IssuedToken once approved; 400 `authorization-pending`,
 * 429 `slow-down` (adds 5 s), 404 `device-code-expired`. `POST /device-authorizations/session` the same for a browser or a
 * command: 201 Session, sets the cookie.
 */
export const DeviceTokenRequest = Type.Object({ deviceCode: Type.String({ maxLength: 100 }) })
