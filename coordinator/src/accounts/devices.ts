import {
  ALL_SCOPES,
  type DeviceAuthorization,
  type DeviceKind,
  type IssuedToken,
} from '@muster/protocol/wire/accounts.ts'
import { networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import { ApiError, slowDown } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import { drawLetters } from '../pairing/locator.ts'
import type { Parts } from '../parts.ts'
import type { StoredDevice } from '../store/device-authorizations.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import type { Visitor } from './familiar-places.ts'
import { requireConfirmed, type StartedSession, startSession } from './sessions.ts'
import { issueApiToken } from './tokens.ts'

const LIFE_MS = 15 * 60_000
const INTERVAL_MS = 5000
/** What a poll that comes too early adds to the interval (RFC 8628, 3.5). */
const SLOW_DOWN_MS = 5000
const TOKEN_DAYS = 90

/**
 * Sign-in by a code that is approved where its owner is signed in (RFC 8628): of programs, which have no browser, and of
 * browsers in a new place, where strangers who guess the password may take all turns.
 */
export interface Devices {
  /** @throws {ApiError} slow-down */
  begin(kind: DeviceKind, clientName: string, address: string): Promise<DeviceAuthorization>
  /** @throws {ApiError} device-code-expired, slow-down */
  pending(userCode: string, by: AccountPrincipal): Promise<StoredDevice>
  /** @throws {ApiError} device-code-expired, slow-down; confirmation-needed for a command */
  approve(userCode: string, by: AccountPrincipal): Promise<void>
  /** The token of a program. @throws {ApiError} authorization-pending, slow-down, device-code-expired */
  fetchToken(deviceCode: string): Promise<IssuedToken>
  /** The session of a browser or a command. @throws {ApiError} authorization-pending, slow-down, device-code-expired */
  startSession(deviceCode: string, from: Visitor): Promise<StartedSession>
}

/** Creates the sign-in by code. */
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

  /** Gives what was approved, once. */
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
      // A last time in the future is of a clock that was wrong.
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
        await tx.devices.makeRoom(limits.waitingDevices)
        const expiresAt = clock.now() + LIFE_MS
        const device = {
          deviceCodeHash: hashToken(deviceCode),
          userCode: drawLetters(8, random),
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
        // Whoever has approved it was confirmed.
        if (kind === 'command') await tx.sessions.confirm(started.principal.credential, clock.now())
        return started
      }),
  }
}

/** As typed by a person: case, dash and spaces do not matter. */
export function plainCode(userCode: string): string {
  return userCode.toUpperCase().replace(/[^A-Z]/g, '')
}
