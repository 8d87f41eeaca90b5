import {
  ALL_SCOPES,
  type DeviceAuthorization,
  type DeviceKind,
  type IssuedToken,
} from '@muster/protocol/wire/accounts/accounts.ts'
import { networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, slowDown } from '../http/errors/api-error.ts'
import { randomLetters } from '../pairing/locator.ts'
import type { Parts } from '../parts.ts'
import type { StoredDevice } from '../store/accounts/device-authorizations.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import type { Visitor } from './known-locations.ts'
import { requireConfirmed, type StartedSession, startSession } from './sessions.ts'
import { issueApiToken } from './tokens.ts'

const CODE_TTL_MS = 15 * 60_000
const INTERVAL_MS = 5000
/** Added to the polling interval when a client polls too early (RFC 8628, 3.5). */
const SLOW_DOWN_MS = 5000
const TOKEN_DAYS = 90

/**
 * Device authorization (RFC 8628): sign-in with a code that the user approves in an existing session. Programs without
 * a browser use it, as do browsers in a new location while password guessers saturate the rate limit.
 */
export interface Devices {
  /** @throws {ApiError} slow-down */
  begin(kind: DeviceKind, clientName: string, address: string): Promise<DeviceAuthorization>
  /** @throws {ApiError} device-code-expired, slow-down */
  pending(userCode: string, by: AccountPrincipal): Promise<StoredDevice>
  /** @throws {ApiError} device-code-expired, slow-down; confirmation-needed for a command */
  approve(userCode: string, by: AccountPrincipal): Promise<void>
  /**
   * Redeems an approved code for an API token.
   *
   * @throws {ApiError} authorization-pending, slow-down, device-code-expired
   */
  fetchToken(deviceCode: string): Promise<IssuedToken>
  /**
   * Redeems an approved code for a browser or command session.
   *
   * @throws {ApiError} authorization-pending, slow-down, device-code-expired
   */
  startSession(deviceCode: string, from: Visitor): Promise<StartedSession>
}

/** Creates the device authorization service. */
export function createDevices(parts: Parts): Devices {
  const { store, clock, random, limits, rateLimits } = parts

  async function find(userCode: string, by: AccountPrincipal): Promise<StoredDevice> {
    const buckets = [{ name: `user-code:${by.accountId}`, limit: limits.wrongUserCodesPerAccount }]
    const found = await store.write(async (tx) => {
      await rateLimits.check(tx, buckets)
      const device = await tx.devices.pendingByUserCode(plainCode(userCode), clock.now())
      if (device === undefined) await rateLimits.count(tx, buckets)
      return device
    })
    if (found === undefined) throw new ApiError('device-code-expired')
    return found
  }

  /** Redeems an approved code. A code can be redeemed only once. */
  async function redeem<T>(
    kinds: readonly DeviceKind[],
    deviceCode: string,
    give: (tx: Repositories, accountId: string, device: StoredDevice) => Promise<T | ApiError>,
  ): Promise<T> {
    const hash = hashToken(deviceCode)
    const now = clock.now()
    const outcome = await store.write(async (tx) => {
      const device = await tx.devices.byDeviceCode(kinds, hash, now)
      if (device === undefined) return new ApiError('device-code-expired')
      if (device.approvedBy !== null) {
        await tx.devices.remove(hash)
        return give(tx, device.approvedBy, device)
      }
      const sinceLast = now - (device.lastPolledAt ?? Number.NEGATIVE_INFINITY)
      // A last poll in the future means that the clock was wrong.
      const isEarly = sinceLast >= 0 && sinceLast < device.intervalMs
      const intervalMs = device.intervalMs + (isEarly ? SLOW_DOWN_MS : 0)
      await tx.devices.polled(hash, now, intervalMs)
      return isEarly ? slowDown(intervalMs) : new ApiError('authorization-pending')
    })
    if (outcome instanceof ApiError) throw outcome
    return outcome
  }

  return {
    async begin(kind, clientName, address) {
      const deviceCode = issueToken('msd', random)
      const buckets = [{ name: `device:${networkOf(address)}`, limit: limits.newDevicesPerNetwork }]
      await rateLimits.pass(buckets, groupsOf(address, false))
      const { userCode, expiresAt } = await store.write(async (tx) => {
        await tx.devices.evictForNewcomer(limits.waitingDevices)
        const expiresAt = clock.now() + CODE_TTL_MS
        const device = {
          deviceCodeHash: hashToken(deviceCode),
          userCode: randomLetters(8, random),
          kind,
          clientName,
          requestedFrom: address,
          network: networkOf(address),
          intervalMs: INTERVAL_MS,
          lastPolledAt: null,
          approvedBy: null,
          expiresAt,
        }
        if (!(await tx.devices.insert(device))) throw new ApiError('unavailable')
        return device
      })
      return {
        deviceCode,
        userCode: `${userCode.slice(0, 4)}-${userCode.slice(4)}`,
        verificationUri: `${parts.publicUrl()}/device`,
        expiresAt: wireTime(expiresAt),
        intervalSeconds: INTERVAL_MS / 1000,
      }
    },
    pending: find,
    async approve(userCode, by) {
      const { kind } = await find(userCode, by)
      const done = await store.write(async (tx) => {
        if (kind === 'command') await requireConfirmed(parts, tx.sessions, by)
        return tx.devices.approve(plainCode(userCode), by.accountId, clock.now())
      })
      if (!done) throw new ApiError('device-code-expired')
    },
    fetchToken: (deviceCode) =>
      redeem(['program'], deviceCode, (tx, accountId, { clientName }) => {
        return issueApiToken(parts, tx, accountId, {
          name: clientName,
          scopes: ALL_SCOPES,
          expiresInDays: TOKEN_DAYS,
        })
      }),
    startSession: (deviceCode, from) =>
      redeem(['browser', 'command'], deviceCode, async (tx, accountId, { kind }) => {
        const account = await tx.accounts.byId(accountId)
        if (account === undefined) return new ApiError('device-code-expired')
        const started = await startSession(parts, tx, account, from)
        // The session that approved the code had just reauthenticated.
        if (kind === 'command') await tx.sessions.confirm(started.principal.credential, clock.now())
        return started
      }),
  }
}

/** Normalizes a code as typed by a user: case, dashes and spaces are ignored. */
export function plainCode(userCode: string): string {
  return userCode.toUpperCase().replace(/[^A-Z]/g, '')
}
