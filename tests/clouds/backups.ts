import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Backup } from '@muster/protocol/wire/clusters/backups.ts'

/** Lists an agent's folder backups. @param state - its state folder */
export function copiesIn(state: string): readonly { readonly folder: string; readonly takenAt: string }[] {
  const names = readdirSync(state, { recursive: true, encoding: 'utf8' })
  return names.flatMap((name) => {
    if (!/copies.*\.json$/.test(name)) return []
    const path = join(state, name)
    const { copy } = JSON.parse(readFileSync(path, 'utf8')) as { readonly copy: Backup }
    return [{ folder: dirname(path), takenAt: copy.takenAt }]
  })
}
