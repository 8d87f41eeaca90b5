import type { Static, TSchema } from 'typebox'
import type { NewAccount } from '../wire/accounts/accounts.ts'
import {
  type AccountDeletion,
  ApiToken,
  type Credentials,
  DeviceAuthorization,
  type DeviceKind,
  IssuedToken,
  type NewToken,
  type PasswordChange,
  PendingDevice,
  Session,
  SessionInfo,
} from '../wire/accounts/accounts.ts'
import { API_BASE, type Page, pageOf } from '../wire/common.ts'
import type { PageOptions } from './paging.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Accounts, sessions, tokens and device sign-in. */
export interface AccountsApi {
  signUp(credentials: NewAccount, options?: CallOptions): Promise<Session>
  signIn(credentials: Credentials, options?: CallOptions): Promise<Session>
  /** The signed-in account. @throws {ApiError} status 401 - not signed in */
  session(options?: CallOptions): Promise<Session>
  /** Ends the current session, or revokes the current token. */
  signOut(options?: CallOptions): Promise<void>
  /**
   * Changes the password and ends all other sessions. Tokens stay valid.
   *
   * @throws {ApiError} wrong-password, slow-down
   */
  changePassword(change: PasswordChange, options?: CallOptions): Promise<void>
  listSessions(options?: PageOptions): Promise<Page<SessionInfo>>
  endSession(sessionId: string, options?: CallOptions): Promise<void>
  /** Re-authenticates the session. @throws {ApiError} wrong-password, slow-down */
  confirm(password: string, options?: CallOptions): Promise<void>
  /**
   * Permanently deletes the account and everything it owns.
   *
   * @throws {ApiError} wrong-password, slow-down, confirmation-needed
   */
  deleteAccount(deletion: AccountDeletion, options?: CallOptions): Promise<void>
  listTokens(options?: PageOptions): Promise<Page<ApiToken>>
  createToken(token: NewToken, options?: CallOptions): Promise<IssuedToken>
  revokeToken(tokenId: string, options?: CallOptions): Promise<void>
  /** Starts the device flow (RFC 8628) for a CLI or browser. */
  startDevice(kind: DeviceKind, clientName: string, options?: CallOptions): Promise<DeviceAuthorization>
  /** Looks up the device behind a user code, to show before approval. */
  pendingDevice(userCode: string, options?: CallOptions): Promise<Static<typeof PendingDevice>>
  approveDevice(userCode: string, options?: CallOptions): Promise<void>
  /**
   * Returns the token once the device is approved.
   *
   * @throws {ApiError} authorization-pending, slow-down, device-code-expired
   */
  deviceToken(deviceCode: string, options?: CallOptions): Promise<IssuedToken>
  /** Signs this browser in, once approved. @throws {ApiError} authorization-pending, slow-down, device-code-expired */
  deviceSession(deviceCode: string, options?: CallOptions): Promise<Session>
}

const TokenPage = pageOf(ApiToken)
const SessionPage = pageOf(SessionInfo)

/** `AccountsApi` over a requester. */
export function createAccountsApi({ send, run }: Requester): AccountsApi {
  const post = <S extends TSchema>(path: string, body: unknown, response: S, options: CallOptions | undefined) =>
    send({ ...options, method: 'POST', path: API_BASE + path, body, response })
  return {
    signUp: async (credentials, options) => (await post('/accounts', credentials, Session, options)).value,
    signIn: async (credentials, options) => (await post('/sessions', credentials, Session, options)).value,
    async session(options) {
      return (await send({ ...options, method: 'GET', path: `${API_BASE}/session`, response: Session })).value
    },
    async signOut(options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/session` })
    },
    async changePassword(change, options) {
      await run({ ...options, method: 'PUT', path: `${API_BASE}/account/password`, body: change })
    },
    async listSessions({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${API_BASE}/sessions`, query, response: SessionPage })).value
    },
    async endSession(sessionId, options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/sessions/${encodeURIComponent(sessionId)}` })
    },
    async confirm(password, options) {
      await run({ ...options, method: 'PUT', path: `${API_BASE}/session/confirmation`, body: { password } })
    },
    async deleteAccount(deletion, options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/account`, body: deletion })
    },
    async listTokens({ signal, ...query } = {}) {
      return (await send({ signal, method: 'GET', path: `${API_BASE}/tokens`, query, response: TokenPage })).value
    },
    createToken: async (token, options) => (await post('/tokens', token, IssuedToken, options)).value,
    async revokeToken(tokenId, options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/tokens/${encodeURIComponent(tokenId)}` })
    },
    async startDevice(kind, clientName, options) {
      return (await post('/device-authorizations', { kind, clientName }, DeviceAuthorization, options)).value
    },
    async pendingDevice(userCode, options) {
      const path = `${API_BASE}/device-authorizations/${encodeURIComponent(userCode)}`
      return (await send({ ...options, method: 'GET', path, response: PendingDevice })).value
    },
    async approveDevice(userCode, options) {
      const path = `${API_BASE}/device-authorizations/approve`
      await run({ ...options, method: 'POST', path, body: { userCode } })
    },
    async deviceToken(deviceCode, options) {
      return (await post('/device-authorizations/token', { deviceCode }, IssuedToken, options)).value
    },
    async deviceSession(deviceCode, options) {
      return (await post('/device-authorizations/session', { deviceCode }, Session, options)).value
    },
  }
}
