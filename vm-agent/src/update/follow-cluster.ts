import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import { isUpgrade } from '@muster/protocol/wire/releases/version.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { HostService } from '../host/host-service.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import { type ClusterRelease, pinsAnyKey, RELEASE_KEYS_PATH } from './release-source.ts'
import type { UpdateService } from './update-service.ts'

/** Upgrades a lent machine's own agent along with its cluster. */
export interface ClusterFollower {
  /** The cluster's release, if this machine is to install it. It is downloaded from the coordinator. */
  release(): ClusterRelease | undefined
  service(updates: Pick<UpdateService, 'check'>): Service
}

/**
 * A gateway has no signed channel, so a machine that it has installed would never get an update otherwise. A machine
 * that pins a release key follows only that key.
 */
export function followCluster(host: Pick<HostService, 'clusterRelease' | 'changed'>, root: string): ClusterFollower {
  const release = () => {
    const signed = host.clusterRelease()
    if (signed === undefined || !isUpgrade(AGENT_VERSION, signed.version)) return undefined
    return followsChannel(root) ? undefined : { release: signed }
  }
  return {
    release,
    service: (updates) => ({
      name: 'cluster-release',
      async run({ signal, ready }) {
        ready()
        // The periodic check repeats an attempt that has failed.
        let attempted: string | undefined
        while (!signal.aborted) {
          const requestedAt = release()?.release.requestedAt
          if (requestedAt !== undefined && requestedAt !== attempted) updates.check()
          attempted = requestedAt ?? attempted
          await host.changed(signal).catch(() => undefined)
        }
      },
    }),
  }
}

/** A file that cannot be read may pin a key. */
function followsChannel(root: string): boolean {
  try {
    return pinsAnyKey(decodeText(readFileSync(join(root, RELEASE_KEYS_PATH)), RELEASE_KEYS_PATH))
  } catch (error) {
    return systemCode(error) !== 'ENOENT'
  }
}
