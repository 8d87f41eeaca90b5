import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ContextNotice } from '@muster/protocol/wire/market.ts'
import { isCluster } from '@muster/protocol/wire/market.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Repositories } from '../store/repositories.ts'
import { readNotices } from './notices.ts'

/** What there is to say about contexts as definitions name them; those without a notice are left out. */
export async function readContextNotices(
  read: Repositories,
  { accountId, login }: Pick<AccountPrincipal, 'accountId' | 'login'>,
  references: readonly string[],
): Promise<readonly ContextNotice[]> {
  const wanted = [...new Set(references)].flatMap((context) => {
    const found = readContextName(context)
    return found === undefined ? [] : [{ context, ...found, owner: found.owner ?? login }]
  })
  const entries = (await read.market.named(wanted)).filter((entry) => !isCluster(entry))
  const noticeFor = await readNotices(
    read,
    entries.map(({ id }) => id),
  )
  return wanted.flatMap(({ context, owner, name, version }) => {
    const entry = entries.find((one) => one.owner === owner && one.name === name)
    const notice = entry && noticeFor({ id: entry.id, version, accountId })
    return notice === undefined ? [] : [{ context, ...notice }]
  })
}
