import { AGENT_SILENT_AFTER_MS } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Parts } from '../parts.ts'
import { emitCloudEvent } from './change.ts'

/** Marks agents that have stopped reporting as offline, with one event per outage. */
export async function detectOfflineClouds({ store, clock }: Parts): Promise<void> {
  const now = clock.now()
  const since = now - AGENT_SILENT_AFTER_MS
  if ((await store.read.clouds.silentSince(since)).length === 0) return
  await store.write(async (tx) => {
    for (const cloud of await tx.clouds.silentSince(since)) {
      await tx.clouds.update({ ...cloud, agent: { ...cloud.agent, onlineSince: null } })
      await emitCloudEvent(tx, cloud, { type: 'cloud-offline', at: now, actor: cloud.id })
    }
  })
}
