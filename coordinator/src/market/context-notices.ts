import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ContextNotice } from '@muster/protocol/wire/contexts/market.ts'
import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import type { Repositories } from '../store/repositories.ts'
import { readNotices } from './notices.ts'

/** Returns the market notices for context references. References without a notice are omitted. */
export async function readContextNotices(
  read: Repositories,
  { accountId, login }: Pick<AccountPrincipal, 'accountId' | 'login'>,
  references: readonly string[],
): Promise<readonly ContextNotice[]> {
  const requested = [...new Set(references)].flatMap((context) => {
    const found = readContextName(context)
    return found === undefined ? [] : [{ context, ...found, owner: found.owner ?? login }]
  })
  const entries = (await read.market.named(requested)).filter((entry) => !isCluster(entry))
  const noticeFor = await readNotices(
    read,
    entries.map(({ id }) => id),
  )
  return requested.flatMap(({ context, owner, name, version }) => {
    const entry = entries.find((one) => one.owner === owner && one.name === name)
    const notice = entry && noticeFor({ id: entry.id, version, accountId })
    return notice === undefined ? [] : [{ context, ...notice }]
  })
}
