import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from '../common.ts'

export const AccountId = idSchema('acc')

/** Sign-in name: 2 to 40 of lower-case letters, digits, dot, dash, underscore; starts with a letter. */
export const Login = Type.String({
  pattern: '^[a-z][a-z0-9._-]{1,39}$',
  description: '2 to 40 lower-case letters, digits, dots, dashes and underscores, starting with a letter',
})

/** 10 to 200 characters, with no composition rules (NIST SP 800-63B). */
export const Password = Type.String({ minLength: 10, maxLength: 200 })

export const Account = Type.Object({ id: AccountId, login: Login, createdAt: Timestamp })
export type Account = Static<typeof Account>

/** `POST /accounts` (201 Session; sets the cookie) and `POST /sessions` (201 Session; sets the cookie). */
export const Credentials = Type.Object({ login: Login, password: Password })
export type Credentials = Static<typeof Credentials>

/** `POST /accounts` */
export const NewAccount = Type.Object({
  ...Credentials.properties,
  /** Token of an invitation to an operator's group. If registration is closed, it admits the account, which joins the group. */
  invitation: Type.Optional(Type.String({ maxLength: 100 })),
  /** Token of the link that a coordinator prints until it has an operator. The account becomes that operator. */
  setupToken: Type.Optional(Type.String({ maxLength: 100 })),
})
export type NewAccount = Static<typeof NewAccount>

/** `GET /session`: the caller's account and scopes. 401 if not signed in. */
export const Session = Type.Object({
  account: Account,
  /** Whether the account may use the `/administration` routes. */
  isOperator: Type.Boolean(),
  /** Storage used by all versions of contexts and clusters, and the operator's quota. */
  storage: Type.Object({ usedBytes: Type.Integer(), quotaBytes: Type.Integer() }),
  scopes: Type.Array(Type.String()),
  expiresAt: Timestamp,
})
export type Session = Static<typeof Session>

export const SessionId = idSchema('ses')

/** A signed-in browser, as listed by `GET /sessions`. */
export const SessionInfo = Type.Object({
  id: SessionId,
  createdAt: Timestamp,
  /** Accurate to one minute. */
  lastUsedAt: Timestamp,
  expiresAt: Timestamp,
  /** The User-Agent at sign-in: printable, at most 200 characters, possibly empty. */
  userAgent: Type.String({ maxLength: 200 }),
  /** True for the session that made this request. */
  isCurrent: Type.Boolean(),
})
export type SessionInfo = Static<typeof SessionInfo>

/** A password submitted for verification. Only its maximum length is checked. */
const PresentedPassword = Type.String({ maxLength: 200 })

/** `PUT /account/password` (204): ends all other sessions. 403 `wrong-password`. */
export const PasswordChange = Type.Object({ currentPassword: PresentedPassword, newPassword: Password })
export type PasswordChange = Static<typeof PasswordChange>

/**
 * `PUT /session/confirmation` (204): re-authenticates the session for ten minutes. 403 `wrong-password`. Accounts
 * without a password re-authenticate with their identity provider.
 */
export const Confirmation = Type.Object({ password: PresentedPassword })

/**
 * `DELETE /account` (204): deletes the account and everything it owns. 403 `wrong-password`, or `confirmation-needed`
 * if there is neither a password nor a confirmed session.
 */
export const AccountDeletion = Type.Object({ password: Type.Optional(PresentedPassword) })
export type AccountDeletion = Static<typeof AccountDeletion>

/** A permission of an API token. Browser sessions have all of them. */
export const Scope = Type.Union([
  Type.Literal('contexts:read'),
  Type.Literal('contexts:write'),
  Type.Literal('machines:read'),
  Type.Literal('machines:write'),
  Type.Literal('clusters:read'),
  Type.Literal('clusters:write'),
  Type.Literal('pairings:claim'),
  Type.Literal('events:read'),
  /** Effective only for operators of the coordinator. */
  Type.Literal('administration:read'),
  Type.Literal('administration:write'),
  Type.Literal('groups:read'),
  Type.Literal('groups:write'),
  /** Lists sign-in methods, sessions and tokens. Changing them requires a browser session. */
  Type.Literal('account:read'),
])
export type Scope = Static<typeof Scope>

/** The scopes of a browser session or a signed-in CLI. */
export const ALL_SCOPES: readonly Scope[] = Scope.anyOf.map((scope) => scope.const)

export const TokenId = idSchema('tok')

/** An API token's metadata, without its secret. */
export const ApiToken = Type.Object({
  id: TokenId,
  name: Type.String(),
  scopes: Type.Array(Scope),
  createdAt: Timestamp,
  lastUsedAt: Type.Optional(Timestamp),
  expiresAt: Timestamp,
  /** True for the token that made this request. */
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

/** Response to `POST /tokens`. This is the only time the token (`mst_…`) is shown. */
export const IssuedToken = Type.Object({ token: Type.String(), info: ApiToken })
export type IssuedToken = Static<typeof IssuedToken>

/**
 * `POST /device-authorizations` (no sign-in, 201): starts the device flow (RFC 8628) for a CLI, a browser or a single
 * command.
 */
export const DeviceAuthorization = Type.Object({
  deviceCode: Type.String(),
  /** 8 letters, displayed as XXXX-XXXX. */
  userCode: Type.String(),
  verificationUri: Type.String(),
  expiresAt: Timestamp,
  intervalSeconds: Type.Integer(),
})
export type DeviceAuthorization = Static<typeof DeviceAuthorization>

/**
 * What is being signed in. A `program` gets a token and a `browser` gets a session. A `command` that changes account
 * access gets an already confirmed session, so only a user who has just re-authenticated can approve it.
 */
export const DeviceKind = Type.Union([Type.Literal('program'), Type.Literal('browser'), Type.Literal('command')])
export type DeviceKind = Static<typeof DeviceKind>

/** Body of `POST /device-authorizations`: the name shown to the user who approves the device. */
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

/** `GET /device-authorizations/{userCode}` from a signed-in browser: the device to show before approval. */
export const PendingDevice = Type.Object({
  kind: DeviceKind,
  clientName: Type.String(),
  /** The request's source address, as seen by the coordinator. */
  requestedFrom: Type.String(),
  expiresAt: Timestamp,
})
export type PendingDevice = Static<typeof PendingDevice>

/** `POST /device-authorizations/approve` by a signed-in browser: 204. 403 `confirmation-needed` for a `command`. */
export const DeviceApproval = Type.Object({ userCode: Type.String({ maxLength: 40 }) })

/**
 * `POST /device-authorizations/token` {deviceCode}: 200 IssuedToken once approved; 400 `authorization-pending`, 429
 * `slow-down` (adds 5 s), 404 `device-code-expired`. `POST /device-authorizations/session` does the same for a browser
 * or a command: 201 Session, and sets the cookie.
 */
export const DeviceTokenRequest = Type.Object({ deviceCode: Type.String({ maxLength: 100 }) })
