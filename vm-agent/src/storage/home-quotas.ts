import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { Type } from 'typebox'
import type { Space } from '../apply/filesystem/mounts.ts'

/** A home whose users get quotas. */
export interface QuotaTarget {
  readonly mount: string
  readonly space: Pick<Space, 'bytes' | 'inodes'>
  readonly users: readonly Pick<UserAccount, 'uid' | 'admin'>[]
  /** Records the limits that Muster has set on this filesystem. Any others are an administrator's, and are kept. */
  readonly file: string
}

/** The share of the space and of the inodes that one user may take. */
const USER_SHARE = 0.5
/** The same for an admin, who may have had the home to herself until now. */
const ADMIN_SHARE = 0.9
/** Limits are written as setquota takes them: soft and hard KiB, then soft and hard inodes. */
const NO_LIMITS = '0 0 0 0'
const LimitsByUid = Type.Record(Type.String(), Type.String())
const FORMAT = storedFormat('vm-agent/home-quotas', LimitsByUid, {
  recovery:
    'Restore it from a backup, or move it out of the folder. The existing quotas then stay as they are, as if an administrator had set them.',
})
/** quotaon fails if quotas are on already, and with `--print-state` its exit code is a count. */
const ENFORCE = 'quotaon --user "$1"; quotaon --user --print-state --verbose "$1"; true'

/**
 * Turns quotas on, which lasts until the volume is unmounted, and gives each user her share.
 *
 * @param run - runs a program, and returns its output; undefined if it failed
 * @returns whether quotas are enforced
 * @throws {StoredDataError}, system errors
 */
export async function enforceQuotas(
  { mount, space, users, file }: QuotaTarget,
  run: (argv: readonly [string, ...string[]]) => Promise<string | undefined>,
): Promise<boolean> {
  if (!(await run(['sh', '-c', ENFORCE, 'sh', mount]))?.includes('is on (enforced)')) return false
  const report = await run(['repquota', '--user', '--no-names', '--verbose', '--output=csv', mount])
  if (!report?.includes('HardLimit')) return false
  const current = parseLimits(report)
  const ours = (await readStoredFile(file, FORMAT)) ?? {}
  for (const { uid, admin } of users) {
    const shareOf = (total: number) => Math.floor(total * (admin ? ADMIN_SHARE : USER_SHARE))
    const desired = `0 ${shareOf(space.bytes / 1024)} 0 ${shareOf(space.inodes)}`
    const actual = current.get(uid) ?? NO_LIMITS
    if (ours[uid] === desired || (actual !== (ours[uid] ?? NO_LIMITS) && actual !== desired)) continue
    if ((await run(['setquota', '--user', `${uid}`, ...desired.split(' '), mount])) === undefined) return false
    ours[uid] = desired
    await replaceFile(file, encodeJson(ours))
  }
  return true
}

/** A row has the user and two states, and then usage, soft limit, hard limit and grace for both blocks and inodes. */
function parseLimits(report: string): ReadonlyMap<number, string> {
  const rows = (report.match(/^#\d+,.*/gm) ?? []).map((row) => row.slice(1).split(','))
  return new Map(rows.map((row) => [Number(row[0]), [...row.slice(4, 6), ...row.slice(8, 10)].join(' ')]))
}
